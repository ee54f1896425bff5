/* A mark is an entry of the revocation list that revokes all of a node's certificates before a given rotation (ADR 0066). Each
 * node has one, however often it rotates. Older releases keep it and pass it on, as a serial that no certificate has. */
#ifndef CRYPTO_ROTATION_H
#define CRYPTO_ROTATION_H

#include "core/crypto/pki.h"

#include <stdint.h>

#define ROTATION_MARK_SIZE 47
#define ROTATION_WINDOW    8 /* a restored host may be this many rotations behind, and still get a new certificate */

/* Hexadecimal: a hash of the subject's cluster and name, then its rotation. */
void rotation_mark(const struct pki_subject *s, char ret[ROTATION_MARK_SIZE]);

/* The rotation in `entry`, if that and `mark` are marks of one node; else 0. */
uint32_t rotation_in(const char *entry, const char *mark);

#endif
