/* Frames between control processes: what goes out comes back, and what is malformed is refused by name. */
#include "core/link/codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct config_node nodes[] = {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}};
static const struct config config = {.nodes = nodes, .nodes_count = 3};
static struct frame frame;

/* A decoded heartbeat has these lists in another place than one that is sent. */
static char *encode(const struct frame *decoded)
{
	struct frame f = *decoded;

	if (f.type == FRAME_HEARTBEAT) {
		f.extra.vips = f.heartbeat.vips;
		f.extra.subscribers = f.heartbeat.subscribers;
		f.extra.subscriber_count = f.heartbeat.subscriber_count;
	}
	return codec_frame(&config, &f);
}

static int parse(const char *json, size_t len, struct frame *ret, struct err *e)
{
	json_auto_t *o = json_loadb(json, len, JSON_REJECT_DUPLICATES, NULL);

	return codec_read(&config, "n2", o, ret, e);
}

/* Whatever codec_scan() accepts, Jansson must accept with the same meaning. */
static bool scan(const char *json, size_t len)
{
	struct frame scanned, parsed;
	char *got, *expected;

	if (!codec_scan(&config, "n2", json, len, &scanned))
		return false;
	if (parse(json, len, &parsed, NULL) != ERR_OK)
		fail_msg("accepted an invalid frame: %s", json);
	got = encode(&scanned);
	expected = encode(&parsed);
	assert_string_equal(got, expected);
	free(got);
	free(expected);
	frame_done(&scanned);
	frame_done(&parsed);
	return true;
}

/* Replaces, inserts and truncates at every position. */
static void scan_damaged(const char *json)
{
	static const char bytes[] = "\"\\,:{}[]09-.e \n\xff";
	size_t len = strlen(json);
	char *text = malloc(len + 2);

	for (size_t at = 0; at < len; at++) {
		for (size_t i = 0; i < sizeof bytes; i++) {
			memcpy(text, json, len + 1);
			text[at] = bytes[i];
			scan(text, len);
			memcpy(text + at + 1, json + at, len - at + 1);
			scan(text, len + 1);
		}
		scan(text, at); /* the last of the bytes was NUL */
	}
	free(text);
}

/* Every frame of these tests also checks codec_scan(), which must accept all that this release writes. */
static int decode(const char *json, struct err *e)
{
	int rc;

	frame_done(&frame);
	rc = parse(json, strlen(json), &frame, e);
	scan(json, strlen(json));
	if (rc == ERR_OK) {
		char *own = encode(&frame);

		assert_true(scan(own, strlen(own)));
		free(own);
	}
	return rc;
}

static void scanning_agrees_with_jansson_on_damaged_frames(void **state)
{
	static const char *const frames[] = {
	        "{\"t\":\"hb\",\"number\":9223372036854775807,\"boot\":99999999999999999,\"voters\":\"n1,n2\","
	        "\"sightings\":[{\"node\":\"n1\",\"boot\":1,\"age\":0}],\"asks\":[{},{},{},{},{},{},{},{},{\"r\":\"a\"}],"
	        "\"reports\":[{\"port\":5432,\"role\":2,\"clean\":true,\"probe_age\":10,\"received_age\":-1,"
	        "\"error\":\"\\\"\xc3\xa9\\u0001\"}],\"vips\":{\"list\":[{\"address\":\"::1\"}]},\"raft_id\":\"12\"}",
	        "{\"t\":\"order\",\"fast\":false,\"primary\":\"n3\",\"sync_members\":\"n1\",\"vips\":[\"a\",\"b\"]}",
	        "{\"t\":\"reply\",\"resource\":\"group:g\",\"busy\":0}",
	        "{\"t\":\"release\",\"value\":7}",
	};
	const char *duplicate = "{\"t\":\"release\",\"value\":7,\"value\":8}";

	(void)state;
	for (size_t i = 0; i < sizeof frames / sizeof frames[0]; i++) {
		assert_true(scan(frames[i], strlen(frames[i])));
		scan_damaged(frames[i]);
	}
	assert_false(scan(duplicate, strlen(duplicate)));
}

static void a_heartbeat_comes_back_as_it_was(void **state)
{
	struct lease_ask asks[] = {{"controller", 7, false}, {"group:main", 3, true}};
	struct instance_report r = {.group = "main",
	                            .process = DBD_PROC_RUNNING,
	                            .role = DBD_ROLE_PRIMARY,
	                            .is_leased = true,
	                            .upstream = NODE_NONE,
	                            .probe_age_ms = 12,
	                            .received_age_ms = -1,
	                            .disk = DBD_DISK_HANGS,
	                            .position = 0x123456789abcULL,
	                            .backlog = 77,
	                            .sync_members = 6,
	                            .sync_count = 2,
	                            .standby_count = 1,
	                            .error = "a \"quoted\" text"};
	const struct subscriber programs[] = {{"app1", 17}, {"app-2", 0}};
	struct heartbeat hb = {.node = 1, .number = 99, .incarnation = 5, .voters = {4, 7}, .ask_count = 2, .report_count = 1};
	struct hb_extra x = {"uuid",
	                     "123",
	                     "10.0.0.2:7401",
	                     "fast",
	                     "0.5.0",
	                     4,
	                     3,
	                     500,
	                     20,
	                     6,
	                     true,
	                     "a hook's words",
	                     "main",
	                     2,
	                     programs,
	                     {.name = "ok", .is_voting = true},
	                     8,
	                     "a conflict",
	                     1798000000,
	                     true,
	                     true,
	                     {"wraparound is near\n"},
	                     3,
	                     NULL};
	struct err e = ERR_INIT;
	char *json;

	(void)state;
	r.standbys[0] = (struct standby_report){2, true, 42};
	hb.asks = asks;
	hb.reports = &r;
	json = codec_heartbeat(&config, &hb, &x);
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_int_equal(frame.type, FRAME_HEARTBEAT);
	assert_int_equal(frame.heartbeat.node, 1);
	assert_int_equal(frame.heartbeat.number, 99);
	assert_int_equal(frame.heartbeat.voters.members, 7);
	assert_string_equal(frame.heartbeat.asks[1].resource, "group:main");
	assert_int_equal(frame.heartbeat.asks[1].value, 3);
	assert_true(frame.heartbeat.asks[1].is_for_all);
	assert_memory_equal(&frame.heartbeat.reports[0], &r, sizeof r);
	assert_string_equal(frame.extra.raft_id, "123");
	assert_int_equal(frame.extra.note, 6);
	assert_int_equal(frame.extra.catalog_applied, 8);
	assert_string_equal(frame.extra.catalog_conflict, "a conflict");
	assert_string_equal(frame.extra.note_text, "a hook's words");
	assert_int_equal(frame.heartbeat.subscriber_count, 2);
	assert_string_equal(frame.heartbeat.subscribers[1].name, "app-2");
	assert_int_equal(frame.heartbeat.subscribers[0].acked, 17);
}

static void a_node_tells_itself_what_its_peers_hear(void **state)
{
	struct lease_ask ask = {"group:main", 3, true};
	struct instance_report r = {.group = "main",
	                            .upstream = 1,
	                            .probe_age_ms = -1,
	                            .error = "d\xe9marrage",
	                            .config_text = "caf\xc3"};
	struct subscriber program = {"app1", 17};
	struct heartbeat hb =
	        {.node = 1, .number = 99, .voters = {4, 7}, .ask_count = 1, .report_count = 1, .asks = &ask, .reports = &r};
	struct hb_extra x = {.raft_id = "123", .note = 6, .note_text = "\xff", .subscriber_count = 1, .subscribers = &program};
	struct err e = ERR_INIT;
	struct frame own;
	char *json = codec_heartbeat(&config, &hb, &x);

	(void)state;
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	codec_copy(&hb, &x, &own);
	assert_int_equal(own.type, frame.type);
	assert_int_equal(own.heartbeat.report_count, 1);
	assert_memory_equal(own.heartbeat.reports, frame.heartbeat.reports, sizeof r);
	assert_string_equal(own.heartbeat.asks[0].resource, "group:main");
	assert_int_equal(own.heartbeat.asks[0].value, 3);
	assert_true(own.heartbeat.asks[0].is_for_all);
	assert_int_equal(own.heartbeat.subscriber_count, 1);
	assert_string_equal(own.heartbeat.subscribers[0].name, "app1");
	assert_memory_equal(&own.extra, &frame.extra, sizeof x);
	frame_done(&own);
}

static void vip_reports_come_back_as_they_were(void **state)
{
	static const struct vip_reports vips = {VIPD_DOWN,
	                                        "exit status 1",
	                                        2,
	                                        {{"10.0.1.100", "eth1", "10.0.1.2", "02:00:00:00:00:01", VIP_FAULT_NO_CARRIER,
	                                          true, true, 5432, 17, 0, VIP_REACH_NO_ARP, true, 4, 1},
	                                         {.address = "fd00:1234:5678:9abc:def0:1234:5678:9abc", .probed = NODE_NONE}}};
	struct heartbeat hb = {.number = 1};
	struct err e = ERR_INIT;
	char *json = codec_heartbeat(&config, &hb, &(struct hb_extra){.vips = &vips});

	(void)state;
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_memory_equal(frame.heartbeat.vips, &vips, sizeof vips);
	assert_int_equal(decode("{\"t\":\"hb\"}", &e), ERR_OK);
	assert_null(frame.heartbeat.vips);
	assert_int_equal(decode("{\"t\":\"hb\",\"vips\":{\"list\":[{\"address\":\"a.example\"}]}}", &e), ERR_PROTOCOL);
	assert_non_null(strstr(e.text, "address"));
}

/* What a hook or a server may speak. */
static void fill_with_gbk(char *text, size_t size)
{
	size_t i;

	for (i = 0; i + 2 < size; i += 2)
		memcpy(text + i, "\xb4\xed", 2);
	text[i] = '\0';
}

static void check_words(const char *text, size_t size)
{
	assert_in_range(strlen(text), size - 4, size - 1); /* and not a third of it */
}

/* With the heartbeat its lease requests would be lost. */
static void no_words_for_people_cost_a_heartbeat(void **state)
{
	struct lease_ask ask = {"group:main", 3, false};
	struct instance_report r = {.group = "main"};
	struct heartbeat hb = {.number = 1, .ask_count = 1, .report_count = 1, .asks = &ask, .reports = &r};
	struct hb_extra x = {.note = 1};
	struct err e = ERR_INIT;
	char *json;

	(void)state;
	fill_with_gbk(r.verb, sizeof r.verb);
	fill_with_gbk(r.position_text, sizeof r.position_text);
	fill_with_gbk(r.error, sizeof r.error);
	fill_with_gbk(r.config_text, sizeof r.config_text);
	fill_with_gbk(x.note_text, sizeof x.note_text);
	json = codec_heartbeat(&config, &hb, &x);
	if (decode(json, &e) != ERR_OK)
		fail_msg("%s", e.text);
	free(json);
	assert_string_equal(frame.heartbeat.asks[0].resource, "group:main");
	check_words(frame.heartbeat.reports[0].verb, sizeof r.verb);
	check_words(frame.heartbeat.reports[0].position_text, sizeof r.position_text);
	check_words(frame.heartbeat.reports[0].error, sizeof r.error);
	check_words(frame.heartbeat.reports[0].config_text, sizeof r.config_text);
	check_words(frame.extra.note_text, sizeof x.note_text);
}

/* A newer build may have more room for them. */
static void longer_words_than_there_is_room_for_are_cut(void **state)
{
	static const char *const keys[] = {"verb", "position_text", "error", "config_text"};
	char words[601], json[800];
	struct err e = ERR_INIT;
	size_t i;

	(void)state;
	for (i = 0; i < 600; i += 3)
		memcpy(words + i, "\xe2\x82\xac", 4);
	for (i = 0; i < sizeof keys / sizeof keys[0]; i++) {
		snprintf(json, sizeof json, "{\"t\":\"hb\",\"reports\":[{\"probe_age\":0,\"received_age\":0,\"%s\":\"%s\"}]}",
		         keys[i], words);
		if (decode(json, &e) != ERR_OK)
			fail_msg("%s", e.text);
	}
	assert_int_equal(strlen(frame.heartbeat.reports[0].config_text), 189); /* 63 whole characters */
	snprintf(json, sizeof json, "{\"t\":\"hb\",\"note\":1,\"note_text\":\"%s\"}", words);
	assert_int_equal(decode(json, &e), ERR_OK);
	assert_int_equal(strlen(frame.extra.note_text), 255);
}

static void an_order_comes_back_as_it_was(void **state)
{
	struct order o = {.group = "main",
	                  .generation = 9,
	                  .epoch = 4,
	                  .answers = 3,
	                  .answers_incarnation = 5,
	                  .step = 8,
	                  .role = ORDER_REPLICA,
	                  .is_rejoin = true,
	                  .is_reinit = true,
	                  .failsafe = FAILSAFE_ON,
	                  .primary = 2,
	                  .follow = 2,
	                  .sync_members = 3,
	                  .sync_count = 2,
	                  .vip_count = 1,
	                  .system_id = "77"};
	struct err e = ERR_INIT;
	char *json;

	(void)state;
	snprintf(o.vips[0], sizeof o.vips[0], "10.0.0.9");
	json = codec_order(&config, &o);
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_memory_equal(&frame.order, &o, sizeof o);
}

static void replies_and_releases_come_back_as_they_were(void **state)
{
	struct lease_reply r = {.voter = 1, .number = 3, .value = 4, .answer = LEASE_BUSY, .busy_ms = 300, .voters = {2, 5}};
	struct err e = ERR_INIT;
	char *json;

	(void)state;
	snprintf(r.resource, sizeof r.resource, "controller");
	json = codec_reply(&config, &r);
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_memory_equal(&frame.reply, &r, sizeof r);
	json = codec_release("group:main", 12);
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_string_equal(frame.release.resource, "group:main");
	assert_int_equal(frame.release.value, 12);
}

static void the_sender_is_the_link_and_not_what_the_text_says(void **state)
{
	struct heartbeat hb = {.node = 0, .number = 1};
	struct hb_extra x = {.schema = 0};
	struct err e = ERR_INIT;
	char *json = codec_heartbeat(&config, &hb, &x);

	(void)state;
	assert_int_equal(decode(json, &e), ERR_OK);
	free(json);
	assert_int_equal(frame.heartbeat.node, 1);
}

static void malformed_frames_are_refused_by_name(void **state)
{
	static const struct {
		const char *json, *word;
	} bad[] = {
	        {"", "frame"},
	        {"[]", "frame"},
	        {"{\"t\":\"dance\"}", "dance"},
	        {"{\"t\":\"hb\",\"number\":-1}", "number"},
	        {"{\"t\":\"hb\",\"number\":\"many\"}", "number"},
	        {"{\"t\":\"hb\",\"asks\":[{\"r\":5,\"v\":1}]}", "r"},
	        {"{\"t\":\"reply\",\"answer\":77,\"busy\":0}", "answer"},
	        {"{\"t\":\"hb\",\"reports\":[{\"probe_age\":0,\"received_age\":0,\"timeline\":4294967296}]}", "timeline"},
	        {"{\"t\":\"hb\",\"raft_id\":\"1', 'x\"}", "raft_id"},
	        {"{\"t\":\"hb\",\"raft_address\":\"10.0.0.2:7401');\"}", "raft_address"},
	        {"{\"t\":\"order\",\"role\":99}", "role"},
	        {"{\"t\":\"order\",\"sync_count\":99}", "sync_count"},
	        {"{\"t\":\"order\",\"vips\":[5]}", "vips"},
	        {"{\"t\":\"hb\",\"reports\":[{\"group\":\"a-name-that-is-much-too-long-for-any-group-of-ours\"}]}", "group"},
	};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++) {
		struct err e = ERR_INIT;

		if (decode(bad[i].json, &e) != ERR_PROTOCOL || strstr(e.text, bad[i].word) == NULL)
			fail_msg("%s: %s", bad[i].json, e.text);
	}
}

/* Every key of that release's report except "wraparound", which is a finding now. */
static void a_report_of_0_5_0_keeps_its_keys_and_values(void **)
{
	char text[] =
	        "{'t':'hb','reports':[{'group':'s0','port':2,'process':4,'role':2,'accepting':true,'receiving':true,"
	        "'detached':true,'clean':true,'leased':true,'checkpointed':true,'upstream':'n1','disk':2,'probe_age':13,"
	        "'received_age':14,'timeline':15,'position':16,'backlog':17,'apply_delay_s':18,'epoch':19,'promoted':20,"
	        "'history':21,'lease_epoch':22,'detach_epoch':23,'step':24,'generation':25,'answers':26,'sync_since':27,"
	        "'sync':'n1,n3','sync_count':2,'verb':'t29','copied':31,'copy':32,'position_text':'t32','system_id':'s33',"
	        "'error':'t34','config':36,'restart_pending':true,'restarting':true,'lowering':true,'limits':40,"
	        "'config_text':'t40','durable':42,'durable_timeline':43,'readable':true,'read_lease':45,'log_end':true,"
	        "'rejoining':true,'standbys':[{'node':'n3','streaming':true,'flushed':7}],'fault':4,'unlogged':true,"
	        "'reached':'n3','missed':'n3','defects':[{'kind':1,'key':2,'text':'d'}],'inspected':true,'stopgap':true,"
	        "'fault_text':'t55','replication':5,'replication_text':'t57','failure':'t58','rebuilds':60,"
	        "'rebuild_error':'t60','disk_age':62,'disk_stalled':true,'was_paused':true,'suspended':true,'tenure':66,"
	        "'lease_expired':true,'auth':3,'address_trusted':true,'async':true,'activity':true,'sessions':72,"
	        "'commits':73,'xact0_age':74,'xact0':'t74','xact1_age':76,'xact1':'t76','xact2_age':78,'xact2':'t78',"
	        "'xid_age':80,'progressing':true,'unflushed':true,'flush_relaxed':true,'may_lack_commits':true,'major':86,"
	        "'server_version':'t86','disks':[{'path':'/','free':1,'total':2}],'retention':'t88','missing_file':'t89',"
	        "'slots_held':91,'slots_unready':92,'slot_text':'t92','certificate':94,'findings':'t94','disk_error':'t95',"
	        "'disk_free':97,'disk_dead':true,'disk_wait':99}]}";

	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	assert_int_equal(decode(text, NULL), ERR_OK);
	char *own = encode(&frame);
	json_auto_t *received = json_loads(text, 0, NULL), *sent = json_loads(own, 0, NULL);

	if (!json_equal(received, sent))
		fail_msg("sent on as %s", own);
	free(own);
}

static void a_report_with_a_value_out_of_range_is_refused(void **)
{
	static const struct {
		const char *key;
		long long max;
	} ranges[] = {{"process", 4},
	              {"role", 2},
	              {"disk", 2},
	              {"fault", 4},
	              {"replication", 5},
	              {"auth", 3},
	              {"auth_next", 3},
	              {"sync_count", 16},
	              {"disk_age", INT32_MAX},
	              {"disk_wait", INT32_MAX}};
	char json[128];

	for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
		for (int excess = 0; excess <= 1; excess++) {
			snprintf(json, sizeof json,
			         "{\"t\":\"hb\",\"reports\":[{\"probe_age\":0,\"received_age\":0,\"%s\":%lld}]}", ranges[i].key,
			         ranges[i].max + excess);
			assert_int_equal(decode(json, NULL), excess == 0 ? ERR_OK : ERR_PROTOCOL);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_heartbeat_comes_back_as_it_was),
	        cmocka_unit_test(a_node_tells_itself_what_its_peers_hear),
	        cmocka_unit_test(vip_reports_come_back_as_they_were),
	        cmocka_unit_test(no_words_for_people_cost_a_heartbeat),
	        cmocka_unit_test(longer_words_than_there_is_room_for_are_cut),
	        cmocka_unit_test(an_order_comes_back_as_it_was),
	        cmocka_unit_test(replies_and_releases_come_back_as_they_were),
	        cmocka_unit_test(the_sender_is_the_link_and_not_what_the_text_says),
	        cmocka_unit_test(scanning_agrees_with_jansson_on_damaged_frames),
	        cmocka_unit_test(malformed_frames_are_refused_by_name),
	        cmocka_unit_test(a_report_of_0_5_0_keeps_its_keys_and_values),
	        cmocka_unit_test(a_report_with_a_value_out_of_range_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
