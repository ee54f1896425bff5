/* How a node's election timer responds to another node's request for a vote. */
#include "store/dqlite/raft_timer.h"
#include "store/shim/raft_hook.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <src/raft/log.h>
#include <src/server.h>

#define TIMEOUT_MS 900
#define TERM       4
#define INDEX      100

/* Of a candidate whose log ends at INDEX in TERM. */
static unsigned timeout_after_request(bool is_pre_vote, raft_term last_term, raft_index last_index)
{
	struct dqlite_node n = {
	        .raft = {.state = RAFT_CANDIDATE,
	                 .log = logInit(),
	                 .candidate_state = {.randomized_election_timeout = TIMEOUT_MS, .in_pre_vote = is_pre_vote}}};
	struct raft_message m = {.type = RAFT_IO_REQUEST_VOTE,
	                         .server_id = 2,
	                         .request_vote = {.last_log_term = last_term, .last_log_index = last_index, .pre_vote = true}};

	assert_non_null(n.raft.log);
	logStart(n.raft.log, INDEX, TERM, INDEX + 1);
	raft_timer_note_candidate(&n, &(struct raft_envelope){.kind = RAFT_KIND_VOTE_REQUEST, .message = &m});
	logClose(n.raft.log);
	return n.raft.candidate_state.randomized_election_timeout;
}

static void a_candidate_asks_again_when_a_node_with_an_older_log_campaigns(void **)
{
	assert_int_equal(timeout_after_request(true, TERM, INDEX - 1), 0);
	assert_int_equal(timeout_after_request(true, TERM - 1, INDEX + 1), 0);
}

static void a_node_that_can_get_its_vote_is_left_to_win(void **)
{
	assert_int_equal(timeout_after_request(true, TERM, INDEX), TIMEOUT_MS);
	assert_int_equal(timeout_after_request(true, TERM, INDEX + 1), TIMEOUT_MS);
	assert_int_equal(timeout_after_request(true, TERM + 1, INDEX - 1), TIMEOUT_MS);
}

static void an_election_that_has_raised_the_term_is_not_restarted(void **)
{
	assert_int_equal(timeout_after_request(false, TERM, INDEX - 1), TIMEOUT_MS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_candidate_asks_again_when_a_node_with_an_older_log_campaigns),
	        cmocka_unit_test(a_node_that_can_get_its_vote_is_left_to_win),
	        cmocka_unit_test(an_election_that_has_raised_the_term_is_not_restarted),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
