/* The library's statements for commit=certain, in the sqlite dialect. The store lets an account with privileges on tables run
 * exactly these, also from earlier releases of the library. Each reaches a recent row only by its key, which is random. */
#ifndef CORE_SQL_CLIENT_COMMIT_H
#define CORE_SQL_CLIENT_COMMIT_H

#define CLIENT_COMMIT_TABLE "client_commit"

#define CLIENT_COMMIT_CREATE                                                                                                   \
	"CREATE TABLE IF NOT EXISTS client_commit (key TEXT PRIMARY KEY, is_applied INTEGER NOT NULL, at INTEGER NOT NULL) "   \
	"WITHOUT ROWID"

/* Rows of programs that ended in between, a day old. By the store's clock: those of its clients may be a day apart. That
 * clock may jump too, and a missing row reads as "not applied", so the newest rows always stay. */
#define CLIENT_COMMIT_TIDY                                                                                                     \
	"DELETE FROM client_commit WHERE at < unixepoch() - 86400 AND at < (SELECT at FROM client_commit "                     \
	"WHERE at < unixepoch() - 86400 ORDER BY at DESC LIMIT 1 OFFSET 10000)"

#define CLIENT_COMMIT_APPLY  "INSERT INTO client_commit (key, is_applied, at) VALUES (?, 1, unixepoch())"
#define CLIENT_COMMIT_FORGET "DELETE FROM client_commit WHERE key = ?"
#define CLIENT_COMMIT_BAR                                                                                                      \
	"INSERT INTO client_commit (key, is_applied, at) VALUES (?, 0, unixepoch()) ON CONFLICT (key) DO NOTHING"
#define CLIENT_COMMIT_LOOK "SELECT is_applied FROM client_commit WHERE key = ?"

#endif
