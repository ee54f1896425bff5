/* The last error that a supervised process logged, kept in memory that the supervisor can read after the process has exited. */
#ifndef BASE_LAST_ERROR_H
#define BASE_LAST_ERROR_H

#define LAST_ERROR_SIZE 256

/* In the supervisor: a descriptor to pass to one child as number 3 or 4; -1 on failure. */
int last_error_create(void);
/* Reads the text ("" if there is none) and closes the descriptor. -1 is accepted. */
void last_error_take(int fd, char ret_text[LAST_ERROR_SIZE]);

/* In the child: looks for the descriptor. Without one, last_error_set does nothing. */
void last_error_attach(void);
void last_error_set(const char *text);

#endif
