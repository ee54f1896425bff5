/* The oldest release that a store can return to (docs/adr/0090-an-upgrade-can-be-taken-back.md). */
#ifndef BASE_DOWNGRADE_H
#define BASE_DOWNGRADE_H

#define DOWNGRADE_RELEASE "0.4.0"
#define DOWNGRADE_SCHEMA  13 /* the newest version that it opens, and so the last one that is migrated to automatically */

#define LONG_TERM_SCHEMA 14 /* recorded by the first use of weekly or monthly backups */

#endif
