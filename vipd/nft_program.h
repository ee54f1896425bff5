/* The program `nft`, which reads rules as text. Before the sandbox shuts only. */
#ifndef VIPD_NFT_PROGRAM_H
#define VIPD_NFT_PROGRAM_H

#include "core/base/err.h"
#include "core/base/str.h"

/* Runs a script, which is one transaction, and waits for its end. ERR_REFUSED: the program is not installed, or
 * rejects the script. */
int nft_program_run(const struct buf *script, struct err *e) MUST_USE;

#endif
