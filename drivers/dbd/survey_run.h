/* `mha-dbd --survey FILE`, which `mhad init` runs as root before it adopts a database (drivers/check/survey.h). */
#ifndef DRIVERS_DBD_SURVEY_RUN_H
#define DRIVERS_DBD_SURVEY_RUN_H

/* The file has the request, a JSON object: `config` is a node.yaml with one instance, `has_port` says whether the operator
 * chose its port, and `variables` is the environment that a stopped server would get. The answer is appended to the file: the
 * members of struct survey and the server's `stop_signal`, or `error`. Returns the exit code. */
int survey_run(const char *path);

#endif
