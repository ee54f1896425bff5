/* Frames between control processes. What is accepted must come out of its own encoding unchanged: else two nodes would read two
 * things from one frame. */
#include "core/link/codec.h"
#include "tests/fuzz/fuzz.h"

#include <string.h>

static struct config_node nodes[] = {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}, {.name = "arb"}};
static const struct config config = {.node = (char *)(uintptr_t) "n1", .nodes = nodes, .nodes_count = 4};

static int parse(const char *json, size_t len, struct frame *ret, struct err *e)
{
	json_auto_t *o = json_loadb(json, len, JSON_REJECT_DUPLICATES, NULL);

	return codec_read(&config, "n2", o, ret, e);
}

static void check_bounds(const struct frame *f)
{
	const struct heartbeat *hb = &f->heartbeat;
	size_t i;

	if (f->type == FRAME_HEARTBEAT) {
		FUZZ_CHECK(hb->node == 1 && hb->ask_count <= MAX_GROUPS + 1 && hb->report_count <= MAX_GROUPS);
		FUZZ_CHECK((hb->voters.members >> config.nodes_count) == 0);
		for (i = 0; i < hb->report_count; i++)
			FUZZ_CHECK(hb->reports[i].process <= DBD_PROC_STOPPING && hb->reports[i].role <= DBD_ROLE_REPLICA);
	} else if (f->type == FRAME_REPLY) {
		FUZZ_CHECK(f->reply.voter == 1);
	} else if (f->type == FRAME_ORDER) {
		FUZZ_CHECK(f->order.role <= ORDER_STOP && f->order.vip_count <= MAX_VIPS);
		FUZZ_CHECK(f->order.primary == NODE_NONE || (unsigned)f->order.primary < config.nodes_count);
	}
}

/* Nothing was lost on the way out or in. Both were zeroed before they were read, gaps included. */
static void check_same(const struct frame *a, const struct frame *b)
{
	struct frame first = *a, second = *b;

	if (a->type == FRAME_HEARTBEAT) {
		first.heartbeat.asks = second.heartbeat.asks = NULL;
		first.heartbeat.reports = second.heartbeat.reports = NULL;
		first.heartbeat.subscribers = second.heartbeat.subscribers = NULL;
	}
	FUZZ_CHECK(memcmp(&first, &second, sizeof first) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct frame first, second;
	struct err e = ERR_INIT;
	char *text = fuzz_text(data, size), *once, *twice;
	bool is_scanned = codec_scan(&config, "n2", text, size, &second);

	if (parse(text, size, &first, &e) != ERR_OK) {
		FUZZ_CHECK(!is_scanned && e.text[0] != '\0');
		free(text);
		return 0;
	}
	free(text);
	check_bounds(&first);
	once = codec_frame(&config, &first);
	if (is_scanned) {
		twice = codec_frame(&config, &second);
		FUZZ_CHECK(strcmp(once, twice) == 0);
		free(twice);
		frame_done(&second);
	}
	if (once != NULL) {
		FUZZ_CHECK(parse(once, strlen(once), &second, &e) == ERR_OK);
		FUZZ_CHECK(second.type == first.type);
		twice = codec_frame(&config, &second);
		FUZZ_CHECK(strcmp(once, twice) == 0);
		free(twice);
		check_same(&first, &second);
		frame_done(&second);
	}
	free(once);
	frame_done(&first);
	return 0;
}
