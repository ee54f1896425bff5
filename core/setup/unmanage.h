/* `mhad unmanage`: turns the last primary of a removed group into a standalone server. */
#ifndef SETUP_UNMANAGE_H
#define SETUP_UNMANAGE_H

/* argv[0] is "unmanage". Returns the exit status. */
int unmanage_main(int argc, char **argv);

#endif
