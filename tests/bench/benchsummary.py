"""The table of results that opens docs/benchmarks.md. Its figures are copied from the page's other tables."""

OUTAGE = "seconds without a write"
VIP = "seconds until the next owner answers; with two owners"
WRITE = "One 128 B row written, autocommit"
READ = "One row read by key"
TRANSACTION = "BEGIN, read a row, update it, log the change, COMMIT"
STORE = "store-throughput-and-latency"


def by_column(table, row, other):
    return (table, row, "mha4rdb `default`"), (table, row, other), other


def by_row(table, column, other):
    return (table, "the store", column), (table, other, column), other


# Title, anchor, our cell, the other product's cell, its name. A cell is (the table's first heading, row, start of the column's heading).
ROWS = [
    ("Write outage, switchover, s", "failover-time", *by_column(OUTAGE, "switchover", "Patroni ")),
    ("Write outage, server crash, s", "failover-time", *by_column(OUTAGE, "database server killed", "Patroni ")),
    ("Write outage, host failure, s", "failover-time", *by_column(OUTAGE, "host dies", "Patroni ")),
    ("Acknowledged rows lost", "failover-time", *by_column(OUTAGE, "acknowledged rows lost, all trials", "Patroni ")),
    ("Clients aborted by switchovers, with PgBouncer", "switchovers-under-load",
     *by_column("pgbench through PgBouncer", "clients aborted", "Patroni ")),
    ("VIP outage, host failure, s", "vip-failover-compared-with-keepalived", *by_column(VIP, "host dies", "keepalived")),
    ("Idle memory, MiB", "idle-resource-use", *by_column("", "the primary's node, memory on a dedicated host, MiB", "Patroni ")),
    ("Idle CPU, % of a core", "idle-resource-use", *by_column("", "the primary's node, CPU, % of a core", "Patroni ")),
    ("Store writes/s, 1 client", STORE, *by_row(WRITE, "1 client", "etcd")),
    ("Store writes/s, 64 clients", STORE, *by_row(WRITE, "64 clients", "etcd")),
    ("Store reads/s, 64 clients", STORE, *by_row(READ, "64 clients", "PostgreSQL")),
    ("Store transactions/s, 64 clients", STORE, *by_row(TRANSACTION, "64 clients", "PostgreSQL, synchronous standby")),
]


def figure(document, table, row, column):
    """The first number in a cell; "-" if it was not measured."""
    for block in document.split("\n\n"):
        lines = [[cell.strip() for cell in line.split("|")[1:-1]] for line in block.splitlines() if line.startswith("|")]
        for line in lines:
            for heading, cell in zip(lines[0], line):
                if lines[0][0] == table and line[0] == row and heading.startswith(column):
                    return cell.partition(" ")[0].rstrip(";,")
    return "-"


def table(document):
    lines = ["| Measurement | mha4rdb | Other | Other product |", "| --- | --: | --: | --- |"]
    for title, anchor, ours, theirs, name in ROWS:
        lines.append(f"| [{title}](#{anchor}) | {figure(document, *ours)} | {figure(document, *theirs)} | {name.strip()} |")
    return "\n".join(lines)
