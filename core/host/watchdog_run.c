#include "core/host/watchdog_run.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/host/effects.h"
#include "core/host/system/watchdog.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>

#define CHECK_EVERY_MS 2000

static struct {
	int fd; /* of the armed device; -1 */
	bool is_answer_due;
	char error[192];
	bool has_failed;  /* the last attempt to open it */
	int64_t check_ms; /* when the next check is due */
} dog = {.fd = -1};

static void close_watchdog(void)
{
	if (dog.fd >= 0)
		watchdog_close(dog.fd);
	dog.fd = -1;
}

static int check_timeout(int timeout_s, struct err *e)
{
	if (timeout_s >= 1)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "the lease of profile %s is shorter than any watchdog timeout: use default or relaxed",
	               this_node->member.profile->name);
}

static int reopen_watchdog(int timeout_s, struct err *e)
{
	close_watchdog();
	TRY(check_timeout(timeout_s, e));
	return watchdog_open(this_node->config->watchdog.device, timeout_s, &dog.fd, e);
}

static void arm_watchdog(int timeout_s)
{
	struct err e = ERR_INIT;
	int rc = reopen_watchdog(timeout_s, &e);

	dog.has_failed = rc != ERR_OK;
	snprintf(dog.error, sizeof dog.error, "%s%.180s", rc != ERR_OK ? "watchdog: " : "", e.text);
	if (rc == ERR_OK)
		log_info("watchdog", "%s is armed: it resets this host after %d s without a keepalive",
		         this_node->config->watchdog.device, timeout_s);
	dog.is_answer_due = true;
}

void watchdog_run_action(const struct agent_action *x)
{
	if (x->type == AGENT_WATCHDOG_ARM) {
		arm_watchdog((int)x->value);
	} else if (x->type == AGENT_WATCHDOG_FEED && dog.fd >= 0) {
		watchdog_feed(dog.fd);
	} else if (x->type == AGENT_WATCHDOG_CLOSE && dog.fd >= 0) {
		close_watchdog();
		log_info("watchdog", "%s is disarmed: no primary runs on this node", this_node->config->watchdog.device);
	}
}

/* Opening the device starts its timer, so that is done only to see a failure end. */
static int check_unarmed(struct err *e)
{
	const char *device = this_node->config->watchdog.device;
	int timeout_s = watchdog_timeout_s(this_node->member.profile);

	TRY(check_timeout(timeout_s, e));
	TRY(watchdog_inspect(device, timeout_s, e));
	if (dog.has_failed)
		TRY(watchdog_disarm(device, e));
	dog.has_failed = false;
	return ERR_OK;
}

static void check_required(void)
{
	struct hb_extra *own = heartbeats_own();
	struct err e = ERR_INIT;

	if (clock_now_ms() < dog.check_ms || this_node->config->watchdog.mode != WATCHDOG_REQUIRED ||
	    this_node->member.profile == NULL)
		return;
	dog.check_ms = clock_now_ms() + CHECK_EVERY_MS;
	own->lacks_watchdog = dog.fd < 0 && !config_is_arbiter(this_node->config) && check_unarmed(&e) != ERR_OK;
	if (own->lacks_watchdog)
		findings_set(&own->findings, HEALTH_WATCHDOG_UNUSABLE, "the required watchdog of %s is not usable: %s",
		             this_node->config->node, e.text);
	else
		findings_clear(&own->findings, HEALTH_WATCHDOG_UNUSABLE);
}

void watchdog_run_tick(void)
{
	struct agent_event e = {.type = AGENT_WATCHDOG, .now_ms = clock_now_ms()};

	check_required();
	if (!dog.is_answer_due)
		return;
	dog.is_answer_due = false;
	e.u.watchdog_error = dog.error;
	effects_agent(&e);
}

void watchdog_run_start(void)
{
	struct err e = ERR_INIT;

	/* A process before this one may have left it counting; a primary that still runs has it armed again at once. */
	dog.has_failed = this_node->config->watchdog.mode != WATCHDOG_OFF &&
	                 watchdog_disarm(this_node->config->watchdog.device, &e) != ERR_OK;
	if (dog.has_failed)
		log_warn("watchdog", "%s -> not used", e.text);
}

bool watchdog_run_is_due(void)
{
	return dog.is_answer_due;
}
