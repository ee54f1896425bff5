/* Failed logins in the log: each address once a minute, with how often it has tried. */
#ifndef STORE_FRONTEND_LOGIN_LOG_H
#define STORE_FRONTEND_LOGIN_LOG_H

struct session;

void login_log_failure(const struct session *s, const char *why);

#endif
