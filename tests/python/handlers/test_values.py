"""A payload and a result keep the types of their numbers in every mode."""


def classes(job, value):
    return [value, [type(one).__name__ for one in value]]


def test_large_floats_stay_floats(mode, client):
    job_id = mode.enqueue(client, classes, [6.02e23, 10**23])
    mode.run(client)
    assert repr(client.wait(job_id, 0)) == repr([[6.02e23, 10**23], ["float", "int"]])
