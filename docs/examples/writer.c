/* Keeps writing across failovers, and writes each job exactly once.
 *	cc writer.c $(pkg-config --cflags --libs mha4rdb) -o writer
 *	./writer "hosts=n1,n2,n3 user=app password=... commit=certain timeout=60000" 1000 */
#include <mha4rdb.h>
#include <stdio.h>
#include <stdlib.h>

struct job {
	int64_t number;
};

/* Called again after a rollback, so it must have no side effects outside tx. */
static int write_job(mha_tx *tx, void *arg)
{
	const struct job *job = arg;
	const mha_value values[] = {mha_int(job->number), mha_text("new")};
	int rc = mha_tx_exec(tx, "INSERT INTO job (number, state) VALUES ($1, $2)", values, 2, NULL);

	return rc != MHA_OK ? rc : mha_tx_exec(tx, "UPDATE job_count SET total = total + 1", NULL, 0, NULL);
}

int main(int argc, char **argv)
{
	const mha_statement tables[] = {
	        {"CREATE TABLE IF NOT EXISTS job (number INTEGER NOT NULL, state TEXT NOT NULL)", NULL, 0},
	        {"CREATE TABLE IF NOT EXISTS job_count (id INTEGER PRIMARY KEY, total INTEGER NOT NULL)", NULL, 0},
	        {"INSERT INTO job_count VALUES (1, 0) ON CONFLICT (id) DO NOTHING", NULL, 0},
	};
	mha *m;
	int rc = argc == 3 ? mha_connect(argv[1], &m) : MHA_EINVAL;

	if (rc != MHA_OK) {
		fprintf(stderr, "%s\n", argc == 3 ? mha_errmsg() : "writer OPTIONS JOBS");
		return EXIT_FAILURE;
	}
	rc = mha_batch(m, tables, 3);
	for (struct job job = {1}; rc == MHA_OK && job.number <= atoll(argv[2]); job.number++)
		rc = mha_transact(m, write_job, &job);
	if (rc == MHA_EAMBIGUOUS)
		fprintf(stderr, "no host could be asked whether the last job was written\n");
	else if (rc != MHA_OK)
		fprintf(stderr, "%s\n", mha_errmsg());
	mha_close(m);
	return rc == MHA_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
