#include "core/config/config_fencing.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK_S     10
#define CHECK_MAX_S 15 /* a promotion that takes 20 s is given up */
#define STOP_S      3
#define STOP_MAX_S  5 /* a switchover that has not stopped the old primary within 8 s is given up */
#define NEWS_MAX_S  600
#define ALERT_MAX_S 60 /* alerts are told one after the other */
#define FENCE_S     20
#define FENCE_MAX_S 300

static const struct config_key hook_keys[] = {
        KEY_REQUIRED("command", struct config_hook, command),
        KEY_NUMBER("limit_s", struct config_hook, limit_s),
        {},
};

const struct config_key config_hooks_keys[] = {
        KEY_MAPPING("before_promote", struct config_hooks, before_promote, hook_keys),
        KEY_MAPPING("before_stop", struct config_hooks, before_stop, hook_keys),
        KEY_MAPPING("on_role_change", struct config_hooks, on_role_change, hook_keys),
        KEY_MAPPING("on_alert", struct config_hooks, on_alert, hook_keys),
        {},
};

static const struct config_key fence_node_keys[] = {
        KEY_REQUIRED("node", struct config_fence_node, node),
        KEY_STRINGS("options", struct config_fence_node, options, .is_required = true),
        {},
};

const struct config_key config_fence_keys[] = {
        KEY_REQUIRED("command", struct config_fence, command),
        KEY_CHOICE("mode", struct config_fence, mode, fence_mode_names),
        KEY_NUMBER("limit_s", struct config_fence, limit_s),
        KEY_STRINGS("options", struct config_fence, options),
        KEY_LIST("nodes", struct config_fence, nodes, fence_node_keys, CONFIG_NODES_MAX),
        {},
};

const struct config_key config_watchdog_keys[] = {
        KEY_CHOICE("mode", struct config_watchdog, mode, watchdog_mode_names),
        KEY_STRING("device", struct config_watchdog, device),
        {},
};

static int check_options(const char *key, char *const *options, unsigned count, struct err *e)
{
	unsigned i;

	for (i = 0; i < count; i++) {
		const char *eq = strchr(options[i], '=');

		if (eq == NULL || eq == options[i] || strchr(options[i], '\n') != NULL)
			return err_set(e, ERR_INVAL, "%s: \"%s\" must have the form KEY=VALUE", key, options[i]);
		if (strncmp(options[i], "action=", 7) == 0)
			return err_set(e, ERR_INVAL, "%s: the action is always off: remove \"%s\"", key, options[i]);
	}
	return ERR_OK;
}

static int settle_fence(struct config_fence *f, struct err *e)
{
	if (f->mode == FENCE_NONE)
		f->mode = FENCE_OPTIONAL;
	if (f->command != NULL && f->command[0] != '/')
		return err_set(e, ERR_INVAL, "fence: command: \"%s\" is not the absolute path of a program", f->command);
	if (f->limit_s == 0)
		f->limit_s = FENCE_S;
	if (f->limit_s > FENCE_MAX_S)
		return err_set(e, ERR_INVAL, "fence: limit_s: %u exceeds the maximum of %d", f->limit_s, FENCE_MAX_S);
	TRY(check_options("fence: options", f->options, f->options_count, e));
	for (unsigned i = 0; i < f->nodes_count; i++)
		TRY(check_options("fence: nodes: options", f->nodes[i].options, f->nodes[i].options_count, e));
	return ERR_OK;
}

static int settle_hook(struct config_hook *h, const char *name, uint32_t standard_s, uint32_t max_s, struct err *e)
{
	if (h->limit_s == 0)
		h->limit_s = standard_s;
	if (h->limit_s > max_s)
		return err_set(e, ERR_INVAL, "hooks: %s: limit_s: %u exceeds the maximum of %u", name, h->limit_s, max_s);
	return ERR_OK;
}

static int check_owner(const char *path, struct err *e)
{
	struct stat st;

	if (stat(path, &st) != 0 || (st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return err_set(e, ERR_REFUSED,
		               "the file contains commands, so it must be owned by root and writable only by root: chown root, "
		               "chmod go-w");
	return ERR_OK;
}

int config_settle_fencing(struct config *c, const char *path, struct err *e)
{
	struct config_hooks *h = &c->hooks;

	TRY(settle_hook(&h->before_promote, "before_promote", CHECK_S, CHECK_MAX_S, e));
	TRY(settle_hook(&h->before_stop, "before_stop", STOP_S, STOP_MAX_S, e));
	TRY(settle_hook(&h->on_role_change, "on_role_change", CHECK_S, NEWS_MAX_S, e));
	TRY(settle_hook(&h->on_alert, "on_alert", CHECK_S, ALERT_MAX_S, e));
	TRY(settle_fence(&c->fence, e));
	if (c->watchdog.device == NULL)
		c->watchdog.device = mem_strdup("/dev/watchdog");
	if (c->fence.command != NULL || h->before_promote.command != NULL || h->before_stop.command != NULL ||
	    h->on_role_change.command != NULL || h->on_alert.command != NULL)
		return check_owner(path, e);
	return ERR_OK;
}
