"""Runs a mixed workload at full speed, with faults and a held snapshot.

The workload combines batches, priorities, delays, groups, trees, dedup windows, retries and a
schedule, at the rate that the consumers sustain. The experiment kills sessions and crashes the
server. During the middle third, a session holds a snapshot, so vacuum cannot remove dead rows.
"""

from matplotlib.figure import Figure

from harness import claim_paths
from harness.load.mixed import MixedLoad
from lab.environment import describe, installed_database, private_server
from lab.records import Outcome

SUMMARY = """
None of {jobs} jobs may be lost or take effect twice. The tables grow throughout, because history
stays on disk until the end of the day. In the plot, the grey band marks the snapshot, and a
vertical line marks a crash.
"""
MINUTES = 5
PROMISES = (1, 4, 5, 9)
CLAIM_PATHS = ("plain", "groups with several slots", "plain with dependencies")


def run(options):
    with private_server(options.pg) as private, installed_database(private.server) as dsn:
        claim_paths.observe(dsn)
        load = MixedLoad(private, dsn, options.seed, options.minutes * 60)
        totals = load.run(crashes=max(1, round(options.minutes / 5)))
        leases = claim_paths.leases(dsn)
        server = describe(private.server)
    samples = load.samples
    tenth = max(1, len(samples) // 10)
    figures = {
        "jobs": totals.jobs,
        "scheduled runs": totals.unrecorded,
        "sessions killed or cancelled": load.killer.kills,
        "snapshots held": load.snapshots,
        "server crashes": len(load.crash_times),
        "jobs per second, first tenth": round(rate(samples[0], samples[tenth])),
        "jobs per second, last tenth": round(rate(samples[-1 - tenth], samples[-1])),
        "all tables and indexes after the first tenth, MB": round(samples[tenth].total_bytes / 1e6),
        "all tables and indexes at the end, MB": round(samples[-1].total_bytes / 1e6),
    }
    violations = {
        "jobs lost": totals.lost,
        "effects duplicated": totals.duplicated,
        "jobs dead-lettered": totals.dead,
    }
    return Outcome(server, figures, violations, plot=plot(load), leases=leases)


def rate(first, last):
    return (last.completed - first.completed) / (last.seconds - first.seconds)


def plot(load):
    figure = Figure(figsize=(9, 4.5), layout="constrained")
    throughput, size = figure.subplots(2, 1, sharex=True)
    samples = load.samples
    minutes = [sample.seconds / 60 for sample in samples]
    throughput.plot(minutes[5:], list(map(rate, samples, samples[5:])))
    throughput.set_ylabel("jobs per second")
    size.plot(minutes, [sample.total_bytes / 1e6 for sample in samples], label="all tables")
    size.plot(minutes, [sample.job_table_bytes / 1e6 for sample in samples], label="job")
    size.set(xlabel="minutes", ylabel="MB with indexes")
    size.legend(frameon=False)
    for axes in (throughput, size):
        axes.axvspan(*(seconds / 60 for seconds in load.snapshot_span), color="#dddddd")
        for seconds in load.crash_times:
            axes.axvline(seconds / 60, color="#c2571a", linewidth=0.8)
        axes.set_ylim(bottom=0)
        axes.spines[["top", "right"]].set_visible(False)
    return figure
