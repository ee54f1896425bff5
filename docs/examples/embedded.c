/* Keeps an appliance's configuration in an embedded store, without a server or a network. The directory can later become the
 * first node of a cluster; the program then calls mha_connect instead of mha_open.
 *	cc embedded.c $(pkg-config --cflags --libs mha4rdb) -o embedded && ./embedded /tmp/appliance */
#include <inttypes.h>
#include <mha4rdb.h>
#include <stdio.h>
#include <stdlib.h>

static void check(int code)
{
	if (code == MHA_OK)
		return;
	fprintf(stderr, "%s\n", mha_errmsg());
	exit(EXIT_FAILURE);
}

static void make_tables(mha *m)
{
	const mha_statement tables[] = {
	        {"CREATE TABLE IF NOT EXISTS hosts (name TEXT PRIMARY KEY, address TEXT)", NULL, 0},
	        {"CREATE TABLE IF NOT EXISTS vms (name TEXT PRIMARY KEY, host TEXT NOT NULL REFERENCES hosts, "
	         "memory_mb INTEGER NOT NULL CHECK (memory_mb > 0))",
	         NULL, 0},
	};

	check(mha_batch(m, tables, 2));
}

static void add_vm(mha *m, const char *name, const char *host, int64_t memory_mb)
{
	const mha_value values[] = {mha_text(name), mha_text(host), mha_int(memory_mb)};
	const mha_statement both[] = {
	        {"INSERT INTO hosts (name) VALUES ($1) ON CONFLICT DO NOTHING", &values[1], 1},
	        {"INSERT INTO vms (name, host, memory_mb) VALUES ($1, $2, $3) "
	         "ON CONFLICT (name) DO UPDATE SET host = excluded.host, memory_mb = excluded.memory_mb",
	         values, 3},
	};

	check(mha_batch(m, both, 2)); /* both or none, also when the power fails now */
}

int main(int argc, char **argv)
{
	mha_result *r;
	mha *m;

	check(mha_open(argc > 1 ? argv[1] : "/tmp/appliance", NULL, &m));
	make_tables(m);
	add_vm(m, "web", "rack1-a", 4096);
	add_vm(m, "mail", "rack1-b", 8192);
	check(mha_exec(m, "SELECT name, host, memory_mb FROM vms ORDER BY name", NULL, 0, &r));
	for (int i = 0; i < mha_row_count(r); i++)
		printf("%s on %s: %" PRId64 " MB\n", mha_get_text(r, i, 0), mha_get_text(r, i, 1), mha_get_int(r, i, 2));
	mha_result_free(r);
	mha_close(m);
	return 0;
}
