/* The handlers of core/api/routes.c, by file. Each takes r and answers it exactly once, now or later. */
#ifndef API_ROUTES_HANDLERS_H
#define API_ROUTES_HANDLERS_H

#include "core/api/request/route.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/control/control.h"
#include "core/link/link.h"
#include "core/link/message.h"
#include "core/node/node.h"

#include <jansson.h>

#define NAME_RULE "use 1 to 32 characters from a-z, 0-9, - and _, starting with a letter or digit"

/* alert_api.c */
void api_alerts(struct http_request *r);
void api_alerts_rule(struct http_request *r, const json_t *body);
void api_alerts_sink(struct http_request *r, const json_t *body);
void api_alerts_test(struct http_request *r, const json_t *body);
void api_alerts_ack(struct http_request *r, const json_t *body);
/* certs.c */
void api_certs(struct http_request *r);
void api_certs_issue(struct http_request *r, const json_t *body);
void api_certs_renew(struct http_request *r);
void api_certs_rotate(struct http_request *r, const json_t *body);
void api_certs_replace_ca(struct http_request *r, const json_t *body);
void api_certs_revoke(struct http_request *r, const json_t *body);
/* command.c */
void api_group_command(struct http_request *r, const struct api_route *route, const json_t *body);
/* events.c */
void api_events(struct http_request *r);
/* goals.c */
void api_cluster_stop(struct http_request *r, const json_t *body);
void api_cluster_start(struct http_request *r, const json_t *body);
void api_group_stop(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_start(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_remove(struct http_request *r, const struct group_record *g, const json_t *body);
void goals_tick(void);
/* group_change.c */
void api_group_change(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_rollback(struct http_request *r, const struct group_record *g, const json_t *body);
/* group_config.c */
void api_group_config(struct http_request *r, const struct group_record *g);
void api_group_history(struct http_request *r, const struct group_record *g);
void api_group_diff(struct http_request *r, const struct group_record *g);
/* group_create.c */
/* is_everywhere: the group also runs on nodes that only have its engine under `engines`. */
void api_group_add_rows(struct buf *b, const struct config_instance *inst, const char *node, bool is_everywhere);
void api_group_create(struct http_request *r, const struct api_route *route, const json_t *body);
/* group_restart.c */
void api_group_restart(struct http_request *r, const struct group_record *g, const json_t *body);
/* group_verify.c */
void api_group_verify(struct http_request *r, const struct group_record *g, const json_t *body);
/* groups.c */
void api_group_tag(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_policy(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_plan(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_cancel(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_unblock(struct http_request *r, const struct group_record *g, const json_t *body);
/* init.c */
void api_init(struct http_request *r);
/* invite.c */
void api_invite(struct http_request *r, const json_t *body);
/* join.c */
void api_join(struct http_request *r);
/* metrics.c */
void api_metrics(struct http_request *r);
/* nodes.c */
void api_node_remove(struct http_request *r, int node);
void api_node_keep(struct http_request *r, int node);
void api_node_move(struct http_request *r, int node);
void api_node_maintain(struct http_request *r, int node);
/* operations.c */
void api_operations(struct http_request *r, const struct api_route *route);
/* own_view.c */
void api_without_controller(struct http_request *r, const struct api_route *route);
/* policy.c */
void api_policy(struct http_request *r);
void api_policy_set(struct http_request *r, const json_t *body);
/* reinit.c */
void api_reinit(struct http_request *r, const struct api_route *route, const json_t *body);
/* status.c */
void api_status(struct http_request *r);
void api_nodes(struct http_request *r);
void api_groups(struct http_request *r);
void api_vips(struct http_request *r);
/* store.c */
void api_store_status(struct http_request *r);
void api_store_backup(struct http_request *r, const json_t *body);
/* support.c */
void api_support(struct http_request *r);
void api_log_level(struct http_request *r, const json_t *body);
/* tokens.c */
void api_tokens(struct http_request *r);
void api_tokens_add(struct http_request *r, const json_t *body);
void api_tokens_drop(struct http_request *r, const json_t *body);
/* users.c */
void api_users(struct http_request *r);
void api_users_add(struct http_request *r, const json_t *body);
void api_users_passwd(struct http_request *r, const json_t *body);
void api_users_drop(struct http_request *r, const json_t *body);
void api_users_grant(struct http_request *r, const json_t *body);
void api_users_revoke(struct http_request *r, const json_t *body);
/* vips.c */
void api_vips_add(struct http_request *r, const json_t *body);
void api_vips_remove(struct http_request *r, const json_t *body);

/* restore_points.c */
void api_restore_points(struct http_request *r);
void api_restore_points_create(struct http_request *r, const json_t *body);
void api_restore_points_delete(struct http_request *r, const json_t *body);
/* backup.c */
void api_backup(struct http_request *r);
void api_backup_init(struct http_request *r, const json_t *body);
void api_backup_set(struct http_request *r, const json_t *body);
void api_backup_password(struct http_request *r, const json_t *body);
void api_backup_stop(struct http_request *r, const json_t *body);
void api_backup_create(struct http_request *r, const json_t *body);
void api_backup_drill(struct http_request *r, const json_t *body);
void api_backup_cancel(struct http_request *r, const json_t *body);
void api_group_restore(struct http_request *r, const struct group_record *g, const json_t *body);
void api_group_upgrade(struct http_request *r, const struct group_record *g, const json_t *body);
void api_store_restore(struct http_request *r, const json_t *body);
void api_store_export(struct http_request *r, const json_t *body);
void api_store_download(struct http_request *r);

#endif
