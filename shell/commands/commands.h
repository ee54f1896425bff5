/* The commands, one file per noun. */
#ifndef SHELL_COMMANDS_H
#define SHELL_COMMANDS_H

#include "shell/client/shell.h"

SHELL_COMMAND(cluster_init);
SHELL_COMMAND(cluster_status);
SHELL_COMMAND(cluster_stop);
SHELL_COMMAND(cluster_start);
SHELL_COMMAND(cluster_topology);
SHELL_COMMAND(cluster_events);
SHELL_COMMAND(cluster_policy);
SHELL_COMMAND(cluster_set);
SHELL_COMMAND(store_backup);
SHELL_COMMAND(store_status);
SHELL_COMMAND(store_verify);
SHELL_COMMAND(store_sessions);
SHELL_COMMAND(store_cancel);
SHELL_COMMAND(store_terminate);
SHELL_COMMAND(store_normalize);
SHELL_COMMAND(node_list);
SHELL_COMMAND(node_add);
SHELL_COMMAND(node_remove);
SHELL_COMMAND(node_keep);
SHELL_COMMAND(node_move);
SHELL_COMMAND(node_maintenance);
SHELL_COMMAND(group_list);
SHELL_COMMAND(group_switchover);
SHELL_COMMAND(group_failover);
SHELL_COMMAND(group_pause);
SHELL_COMMAND(group_tag);
SHELL_COMMAND(group_policy);
SHELL_COMMAND(group_create);
[[nodiscard]] int group_create_wait(struct shell *sh, const char *name, struct err *e);
void group_wait_for_vips(struct shell *sh, const char *name);
SHELL_COMMAND(group_remove);
SHELL_COMMAND(group_stop);
SHELL_COMMAND(group_start);
SHELL_COMMAND(group_unblock);
SHELL_COMMAND(group_cancel);
SHELL_COMMAND(group_resume);
SHELL_COMMAND(group_reinit);
SHELL_COMMAND(group_edit_config);
SHELL_COMMAND(group_show_config);
SHELL_COMMAND(group_diff);
SHELL_COMMAND(group_history);
SHELL_COMMAND(group_operations);
[[nodiscard]] int operation_show(struct shell *sh, const char *group, const char *id, struct err *e);
SHELL_COMMAND(group_rollback);
SHELL_COMMAND(group_restart);
SHELL_COMMAND(group_upgrade);
SHELL_COMMAND(group_verify);
SHELL_COMMAND(history_tables);
SHELL_COMMAND(history_enable);
SHELL_COMMAND(history_disable);
SHELL_COMMAND(history_show);
SHELL_COMMAND(history_follow);
SHELL_COMMAND(lease_list);
SHELL_COMMAND(lease_revoke);
SHELL_COMMAND(lease_run);
SHELL_COMMAND(vip_list);
SHELL_COMMAND(vip_add);
SHELL_COMMAND(vip_remove);
SHELL_COMMAND(cluster_audit);
SHELL_COMMAND(node_log_level);
SHELL_COMMAND(alert_list);
SHELL_COMMAND(alert_ack);
SHELL_COMMAND(alert_rules);
SHELL_COMMAND(alert_rule);
SHELL_COMMAND(alert_sinks);
SHELL_COMMAND(alert_sink);
SHELL_COMMAND(alert_test);
SHELL_COMMAND(token_list);
SHELL_COMMAND(token_add);
SHELL_COMMAND(token_drop);
SHELL_COMMAND(cert_show);
SHELL_COMMAND(cert_rotate);
SHELL_COMMAND(cert_issue);
SHELL_COMMAND(cert_revoke);
SHELL_COMMAND(cert_ca);
SHELL_COMMAND(cert_replace_ca);
SHELL_COMMAND(cert_token);
SHELL_COMMAND(user_list);
SHELL_COMMAND(user_add);
SHELL_COMMAND(user_passwd);
SHELL_COMMAND(user_grant);
SHELL_COMMAND(user_revoke);
SHELL_COMMAND(user_drop);
SHELL_COMMAND(doctor_command);
SHELL_COMMAND(support_bundle);

/* doctor.c: whether this node.yaml has an instance of the group. usage says how to name another file. */
[[nodiscard]] int doctor_check_config(const char *path, const char *group, const char *usage, struct err *e);

#endif
