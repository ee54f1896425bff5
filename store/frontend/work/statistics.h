/* Keeps the query planner's statistics current. Some seconds after a commit or an election, the leader counts the rows of each
 * table, and analyzes those that have doubled, halved or gained an index. It also rebuilds the indexes whose keys
 * another version of SQLite computed differently (docs/adr/0078). */
#ifndef STORE_FRONTEND_STATISTICS_H
#define STORE_FRONTEND_STATISTICS_H

struct database;
struct statistics;
struct works;

struct statistics *statistics_new(struct works *ws, struct database *db); /* both are borrowed */
void statistics_close(struct statistics *s);                              /* before the gate and db close */

#endif
