/* Keeps the instances' high-water marks in the store up to date between decisions. */
#ifndef RUN_STORED_MARKS_H
#define RUN_STORED_MARKS_H

/* On the leader: commits the marks that have moved, all groups in one transaction, at most once a second. */
void stored_marks_tick(void);

#endif
