/* `mha-stored repair` (started by `mhad repair`): saves what can be saved of a damaged store that is not running. */
#ifndef STORE_REPAIR_H
#define STORE_REPAIR_H

/* The command line; returns the exit code: 0 intact or repaired, 1 failed, 2 usage, 5 refused or not confirmed. */
int repair_main(int argc, char **argv);

#endif
