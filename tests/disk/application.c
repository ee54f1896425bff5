/* An application with an embedded store. Reads one command per line: "open DIRECTORY", "close", "backup FILE",
 * "restore FILE<tab>DIRECTORY", "transact STATEMENT" or an SQL statement. Answers each with a line: the return code, then the
 * error message or the first value of the result. */
#include "store/client/mha4rdb.h"

#include <stdio.h>
#include <string.h>

static mha *store;

static int work(mha_tx *tx, void *sql)
{
	return mha_tx_exec(tx, sql, NULL, 0, NULL);
}

static int run(char *line, mha_result **ret)
{
	char *second = line;

	strsep(&second, "\t");
	if (strncmp(line, "backup ", 7) == 0)
		return mha_backup(store, line + 7);
	if (strncmp(line, "restore ", 8) == 0)
		return mha_restore(line + 8, second);
	if (strncmp(line, "transact ", 9) == 0)
		return mha_transact(store, work, line + 9);
	if (strncmp(line, "open ", 5) == 0)
		return mha_open(line + 5, "log=stderr timeout=60000", &store);
	if (strcmp(line, "close") != 0)
		return mha_exec(store, line, NULL, 0, ret);
	mha_close(store);
	store = NULL;
	return MHA_OK;
}

int main(void)
{
	char line[4096];

	while (fgets(line, sizeof line, stdin) != NULL) {
		mha_result *result = NULL;
		const char *text = "";
		int rc;

		line[strcspn(line, "\n")] = '\0';
		rc = run(line, &result);
		if (rc != MHA_OK)
			text = mha_errmsg();
		else if (result != NULL)
			text = mha_get_text(result, 0, 0);
		printf("%d %.*s\n", rc, (int)strcspn(text, "\n"), text);
		(void)fflush(stdout);
		mha_result_free(result);
	}
	mha_close(store);
	return 0;
}
