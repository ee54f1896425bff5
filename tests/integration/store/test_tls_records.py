"""libpq reads once each time its socket is readable, and may have room for only 8 kB. The rest of a larger TLS record would wait unseen."""

import select

from lab import DEADLINE_S
from storecluster import store_cluster


def read_to_the_end(pg, rows):
    pg.send_query(f"SELECT repeat('x', 100) FROM generate_series(1, {rows})".encode())
    while pg.is_busy() or pg.get_result() is not None:
        if pg.is_busy():
            assert select.select([pg.socket], [], [], DEADLINE_S)[0], f"the result of {rows} rows did not end"
            pg.consume_input()


def test_an_asynchronous_client_gets_the_end_of_every_result():
    with store_cluster(1, tls=True) as cluster:
        node, = cluster.form()
        with node.pg3(sslmode="require", options="-c mha.dialect=postgresql") as c:
            assert len(c.execute("SELECT repeat('x', 100) FROM generate_series(1, 100)").fetchall()) == 100
            for rows in range(100, 1300):
                read_to_the_end(c.pgconn, rows)
