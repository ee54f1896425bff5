/* CRC-32C (Castagnoli), the checksum of WAL records and InnoDB pages. */
#ifndef DRIVERS_HOST_CRC32C_H
#define DRIVERS_HOST_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Extend crc, which is 0 for no data. Not thread-safe. */
uint32_t crc32c_add(uint32_t crc, const unsigned char *data, size_t len);

#endif
