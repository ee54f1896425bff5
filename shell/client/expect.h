/* A person may take minutes to confirm a command. Its request therefore names the state that the person saw, and the leader
 * refuses it if that has changed. */
#ifndef SHELL_EXPECT_H
#define SHELL_EXPECT_H

#include <jansson.h>

struct shell;

/* Remembers the groups and nodes of this status for the next request that changes something. */
void expect_remember(struct shell *sh, const json_t *status);

/* The question described this group of an earlier status, which takes the remembered one's place. Does nothing if nobody was
 * asked. */
void expect_replace_group(struct shell *sh, const json_t *group);

/* Adds to body what is remembered and concerns the group or node in path. Then forgets it all. */
void expect_attach(struct shell *sh, const char *path, json_t *body);

void expect_forget(struct shell *sh);

#endif
