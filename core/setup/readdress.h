/* `mhad readdress`: applies new addresses to this host's files (ADR 0070). */
#ifndef SETUP_READDRESS_H
#define SETUP_READDRESS_H

/* Returns the exit code. */
int readdress_main(int argc, char **argv);

#endif
