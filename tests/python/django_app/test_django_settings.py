"""The app reads PGQ and DATABASES."""


def test_the_connection_string_selects_the_database_and_its_options(project):
    project.write("settings.py", 'DATABASES["default"]["OPTIONS"] = {"options": "-c jit=off"}')
    done = project.script("""
        import psycopg
        from pgq_sql.django import _settings

        with psycopg.connect(_settings.conninfo()) as conn:
            print(*conn.execute("select current_database(), current_setting('jit')").fetchone())
    """)
    name, jit = done.stdout.split()
    assert name in project.dsn
    assert jit == "off"
