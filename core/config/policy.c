#include "core/config/policy.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/base/units.h"

#include <assert.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The order is that of the shell's CSV columns, so a new row goes last in its scope. */
static const struct policy policies[] = {
        {POLICY_CLUSTER, POLICY_SECONDS, "cert_lifetime_s", "31536000", "", "10", "315360000",
         "lifetime of new node keys and administrator certificates, in seconds"},
        {POLICY_CLUSTER, POLICY_SECONDS, "replace_after_s", "600", "", "0", "2147483647",
         "seconds after which a non-voter replaces an unreachable voter; 0: never"},
        {POLICY_CLUSTER, POLICY_PERCENT, "disk_warning_percent", "15", "", "1", "90",
         "warn when free space on a disk of the store or a database is below this percentage"},
        {POLICY_CLUSTER, POLICY_MB, "disk_warning_mb", "200", "", "1", "1048576",
         "warn when free space on a disk of the store or a database is below this many MB"},
        {POLICY_CLUSTER, POLICY_MB, "disk_leader_mb", "64", "", "1", "1048576",
         "with fewer free MB, a node is leader only if no other node has enough space"},
        {POLICY_CLUSTER, POLICY_CHOICE, "client_tls", "offered", "offered|required",
         .help = "whether clients on other hosts need TLS, for the store and for new groups"},

        {POLICY_GROUP, POLICY_CHOICE, "durability", "", "sync|quorum|async", .help = "whether commits wait for replicas"},
        {POLICY_GROUP, POLICY_COUNT, "sync_count", "", "majority|auto", "1", "15", "replicas that must confirm each commit"},
        {POLICY_GROUP, POLICY_CHOICE, "on_standby_loss", "auto", "auto|degrade|block",
         .help = "what commits do without a synchronous replica"},
        {POLICY_GROUP, POLICY_CHOICE, "on_failure", "", "restart|failover", .help = "what is tried first if the primary exits"},
        {POLICY_GROUP, POLICY_CHOICE, "failsafe", "on", "on|off",
         .help = "whether the primary keeps running while the store has no quorum"},
        /* A switchover's first state lasts a minute at most. */
        {POLICY_GROUP, POLICY_MS, "prepare_limit", "2s", "none", "1ms", "30s", "how long a switchover waits for applications"},
        {POLICY_GROUP, POLICY_LIMIT, "restart_limit", "3/10m", "none", "1/1s", "10/366d", "restarts before a failover instead"},
        /* Off by default, because a limit costs availability. */
        {POLICY_GROUP, POLICY_LIMIT, "failover_limit", "none", "none", "1/1s", "10/366d", "automatic failovers in a period"},
        {POLICY_GROUP, POLICY_MS, "failover_delay", "none", "none", "0s", "10m",
         "how long an unreachable or stalled instance keeps its roles"},
        {POLICY_GROUP, POLICY_CHOICE, "replication_auth", "", "off|preferred|required",
         .help = "whether servers need a certificate to replicate"},
        /* New transactions cannot run during a drain. */
        {POLICY_GROUP, POLICY_MS, "drain_limit", "2s", "none", "1ms", "10s", "how long a switchover waits for transactions"},
        {POLICY_GROUP, POLICY_CHOICE, "replica_reads", "off", "on|off", .help = "whether every replica admits clients"},
        /* A lag below 2 s cannot be distinguished from the age of the reports. */
        {POLICY_GROUP, POLICY_MS, "read_lag_limit", "10s", "", "2s", "1d", "how far the holder of the read-only VIP may lag"},
        {POLICY_GROUP, POLICY_CHOICE, "read_fallback", "none", "primary|none",
         .help = "the holder of the read-only VIP while no replica can hold it"},
        {POLICY_GROUP, POLICY_DURATION, "verify_interval", "7d", "none", "10s", "366d", "how often the group is verified"},
        {POLICY_GROUP, POLICY_RATE, "verify_rate", "none", "none", "1kB", "",
         "how much a verification reads per second; with none, a periodic one reads 10MB"},
        {POLICY_GROUP, POLICY_CHOICE, "disposable", "none", "none|tables|slots|all",
         .help = "what a switchover or restart may discard: unlogged and MEMORY tables, or slots"},

        {POLICY_INSTANCE, POLICY_CHOICE, "nofailover", "no", "yes|no", .help = "never promote the instance"},
        {POLICY_INSTANCE, POLICY_CHOICE, "nosync", "no", "yes|no", .help = "never use it as a synchronous replica"},
        {POLICY_INSTANCE, POLICY_CHOICE, "noloadbalance", "no", "yes|no", .help = "have load balancers send it no readers"},
        {POLICY_INSTANCE, POLICY_COUNT, "priority", "0", "", "0", "1000", "the highest wins among equally advanced replicas"},

        {POLICY_BACKUP, POLICY_DURATION, "keep", "7d", "", "1s", "3660d", "how far back a group can be restored"},
        {POLICY_BACKUP, POLICY_DURATION, "interval", "1d", "none", "10s", "366d", "how often a base backup is taken"},
        {POLICY_BACKUP, POLICY_DURATION, "log_interval", "30s", "", "1s", "1d", "how often logs are shipped"},
        {POLICY_BACKUP, POLICY_DURATION, "drill_interval", "7d", "none", "10s", "366d", "how often a restore is tested"},
        {POLICY_BACKUP, POLICY_DURATION, "stall_limit", "5m", "", "5s", "1d", "how long a job may make no progress"},
        {POLICY_BACKUP, POLICY_TIME, "time", "none", "none", "00:00", "23:59", "the local time at which base backups begin"},
        {POLICY_BACKUP, POLICY_TIME, "drill_time", "none", "none", "00:00", "23:59", "the local time at which drills begin"},
        {POLICY_BACKUP, POLICY_COUNT, "keep_weekly", "none", "none", "0", "104", "past weeks of which one backup is kept"},
        {POLICY_BACKUP, POLICY_COUNT, "keep_monthly", "none", "none", "0", "120", "past months of which one backup is kept"},
};

const struct policy *policy_next(enum policy_scope scope, const struct policy *p)
{
	for (p = p != NULL ? p + 1 : policies; p < policies + countof(policies); p++)
		if (p->scope == scope)
			return p;
	return NULL;
}

const struct policy *policy_find(enum policy_scope scope, const char *name, struct err *e)
{
	static const char *const nouns[] = {"policy", "policy", [POLICY_INSTANCE] = "tag", [POLICY_BACKUP] = "setting"};
	const struct policy *p = NULL;
	AUTO(buf_done) struct buf names = {0};

	while ((p = policy_next(scope, p)) != NULL)
		if (strcmp(p->name, name) == 0)
			return p;
	while ((p = policy_next(scope, p)) != NULL)
		buf_printf(&names, "%s%s", names.len > 0 ? ", " : "", p->name);
	(void)err_set(e, ERR_NOTFOUND, "unknown %s \"%.40s\": valid names are %s", nouns[scope], name, names.data);
	return NULL;
}

static void strip_suffix(char *text, const char *suffix)
{
	char *at = strstr(text, suffix);

	if (at != NULL && strcmp(at, suffix) == 0)
		*at = '\0';
}

static int parse_time(char *text, uint64_t *ret, struct err *e)
{
	const char *hours = strsep(&text, ":");
	uint64_t hour, minute;

	if (text == NULL || strlen(text) != 2 || str_to_u64(hours, "", 0, 23, &hour, NULL) != ERR_OK ||
	    str_to_u64(text, "", 0, 59, &minute, NULL) != ERR_OK)
		return err_set(e, ERR_INVAL, "give hours and minutes from 00:00 to 23:59");
	*ret = hour * 60 + minute + 1;
	return ERR_OK;
}

/* Checks text, which it may shorten, against the row's range. For a limit, *ret is the period in ms. */
static int parse_number(const struct policy *p, char *text, uint64_t *ret, struct err *e)
{
	uint64_t min = strtoull(p->min, NULL, 10), max = strtoull(p->max, NULL, 10);

	switch (p->type) {
	case POLICY_SECONDS:
		return units_count(text, UNITS_SECOND, min, max, ret, e);
	case POLICY_MB:
		return units_count(text, UNITS_MB, min, max, ret, e);
	case POLICY_MS:
	case POLICY_DURATION:
		return units_time(text, p->min, p->max, ret, e);
	case POLICY_RATE:
		strip_suffix(text, "/s");
		if (!units_bytes(p->min, &min) || !units_bytes(text, ret) || *ret < min)
			return err_set(e, ERR_INVAL, "\"%s\" is not at least %s per second", text, p->min);
		return ERR_OK;
	case POLICY_TIME:
		return parse_time(text, ret, e);
	case POLICY_LIMIT:
		TRY(str_to_u64(strsep(&text, "/"), "the count", min, max, ret, e));
		return units_time(text != NULL ? text : "", strchr(p->min, '/') + 1, strchr(p->max, '/') + 1, ret, e);
	default:
		if (p->type == POLICY_PERCENT)
			strip_suffix(text, "%");
		return str_to_u64(text, "the value", min, max, ret, e);
	}
}

/* Writes "a|b|c" as "a, b or c". */
static int refuse_choice(const struct policy *p, const char *typed, struct err *e)
{
	AUTO(buf_done) struct buf words = {0};

	for (const char *at = p->words; *at != '\0'; at++) {
		if (*at == '|')
			buf_puts(&words, at == strrchr(at, '|') ? " or " : ", ");
		else
			buf_add(&words, at, 1);
	}
	return err_set(e, ERR_INVAL, "%s must be %s, not \"%.40s\"", p->name, words.data, typed);
}

/* Releases up to 0.5.0 accepted this value. */
static bool is_failsafe_majority(const struct policy *p, const char *value)
{
	return strcmp(p->name, "failsafe") == 0 && strcmp(value, "majority") == 0;
}

int policy_parse(const struct policy *p, const char *typed, struct policy_value *ret, struct err *e)
{
	static const char *const kinds[] = {[POLICY_COUNT] = "a number",
	                                    [POLICY_MS] = "a duration",
	                                    [POLICY_DURATION] = "a duration",
	                                    [POLICY_RATE] = "a rate such as 50MB",
	                                    [POLICY_LIMIT] = "a count and a period such as 3/10m",
	                                    [POLICY_TIME] = "a time of day"};
	bool is_named = str_is_one_of(typed, p->words);
	char text[POLICY_VALUE_SIZE];
	uint64_t number = 0;

	if (is_failsafe_majority(p, typed))
		return err_set(e, ERR_INVAL,
		               "failsafe=majority is no longer supported: it allows two primaries after `mhad recover`. "
		               "Use failsafe=on");
	if (!is_named && p->type == POLICY_CHOICE)
		return refuse_choice(p, typed, e);
	if (!STR_COPY(text, typed))
		return err_set(e, ERR_INVAL, "%s: the value is too long", p->name);
	if (!is_named && parse_number(p, text, &number, e) != ERR_OK) {
		if (p->words[0] == '\0' || kinds[p->type] == NULL)
			return err_wrap(e, "%s", p->name);
		return err_wrap(e, "%s must be %s or %s", p->name, p->words, kinds[p->type]);
	}
	ret->number = p->type == POLICY_LIMIT ? strtoll(typed, NULL, 10) : (int64_t)number;
	if (p->type == POLICY_LIMIT)
		snprintf(ret->text, sizeof ret->text, "%u/%" PRIu64, (unsigned)ret->number, number / 1000);
	else if (p->type == POLICY_TIME && !is_named)
		snprintf(ret->text, sizeof ret->text, "%02u:%02u", (unsigned)(number - 1) / 60, (unsigned)(number - 1) % 60);
	else if (p->type == POLICY_DURATION || p->type == POLICY_RATE || (is_named && p->type != POLICY_MS))
		STR_COPY(ret->text, typed);
	else
		snprintf(ret->text, sizeof ret->text, "%" PRIu64, number);
	return ERR_OK;
}

struct policy_value policy_read(enum policy_scope scope, const char *name, const char *stored)
{
	const struct policy *p = policy_find(scope, name, NULL);
	struct policy_value v = {0};
	struct err ignored = ERR_INIT;

	assert(p != NULL);
	if (is_failsafe_majority(p, stored))
		stored = "on";
	/* The first two are not stored as they are typed, and a later release may have stored a word that this one lacks. */
	if (stored[0] != '\0' && (p->type == POLICY_MS || p->type == POLICY_LIMIT || p->type == POLICY_CHOICE)) {
		STR_COPY(v.text, stored);
		v.number = strtoll(stored, NULL, 10);
	} else if (stored[0] == '\0' || policy_parse(p, stored, &v, &ignored) != ERR_OK) {
		(void)!policy_parse(p, p->standard, &v, &ignored); /* without a default, v stays empty */
	}
	return v;
}

const char *policy_format(const struct policy *p, struct policy_value *v)
{
	if ((p->type == POLICY_MS || p->type == POLICY_LIMIT) && v->number <= 0)
		STR_COPY(v->text, "none");
	else if (p->type == POLICY_MS && v->number % 1000 == 0)
		snprintf(v->text, sizeof v->text, "%" PRId64 "s", v->number / 1000);
	else if (p->type == POLICY_MS)
		snprintf(v->text, sizeof v->text, "%" PRId64 "ms", v->number);
	return v->text;
}
