/* The functions of SQLite and libuv that the private dqlite calls through us. For each prototype here, the build renames its
 * references to the function of that name (store/dqlite/CMakeLists.txt). All other code in the process, an application's
 * own dqlite included, calls them directly. docs/adr/0024 lists what each hook is for and which test covers it. */
#ifndef STORE_DQLITE_HOOKS_H
#define STORE_DQLITE_HOOKS_H

#include <sqlite3.h>
#include <uv.h>

/* column.c */
__typeof__(sqlite3_column_decltype) hook_sqlite3_column_decltype;
__typeof__(sqlite3_column_name) hook_sqlite3_column_name;

/* connection.c */
__typeof__(sqlite3_open_v2) hook_sqlite3_open_v2;

/* stream_listen.c */
__typeof__(uv_listen) hook_uv_listen;

/* workers.c */
__typeof__(uv_queue_work) hook_uv_queue_work;

/* interrupt.c */
__typeof__(sqlite3_progress_handler) hook_sqlite3_progress_handler;

/* size_limit.c */
__typeof__(sqlite3_prepare_v2) hook_sqlite3_prepare_v2;
__typeof__(sqlite3_step) hook_sqlite3_step;
__typeof__(sqlite3_extended_errcode) hook_sqlite3_extended_errcode;
__typeof__(sqlite3_errmsg) hook_sqlite3_errmsg;

/* vfs_name.c */
__typeof__(sqlite3_vfs_register) hook_sqlite3_vfs_register;

#endif
