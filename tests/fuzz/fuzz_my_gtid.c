/* Sets of transactions as servers of other nodes name them, and the log files of a server that has died. */
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/gtid.h"
#include "tests/fuzz/fuzz.h"

static void check_set(const struct gtid_set *s)
{
	struct buf list = {0};
	char text[40];

	gtid_system(s, "", text, sizeof text);
	gtid_text(s, text, sizeof text);
	gtid_list(s, true, &list);
	FUZZ_CHECK(gtid_is_within(s, s, NULL));
	FUZZ_CHECK(s->count > 0 || (gtid_position(s) == 0 && gtid_timeline(s) == 0));
	buf_done(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = fuzz_text(data, size);
	struct gtid_set named = {0};
	struct binlog_state logged = {0};
	struct err e = ERR_INIT;
	size_t offset;

	if (gtid_parse(&named, text, &e) == ERR_OK)
		check_set(&named);
	free(text);
	if (binlog_scan(data, size, &logged, &e) == ERR_OK) {
		check_set(&logged.set);
		FUZZ_CHECK(binlog_find(data, size, &logged.set, &offset, &e) == ERR_OK && offset < size);
	}
	gtid_done(&named);
	gtid_done(&logged.set);
	return 0;
}
