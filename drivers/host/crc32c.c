#include "drivers/host/crc32c.h"

#define POLYNOMIAL 0x82F63B78U

/* table[k][b]: the effect of byte b when k more bytes follow it. */
static uint32_t table[8][256];

static void fill_table(void)
{
	for (int k = 0; k < 8; k++) {
		for (uint32_t b = 0; b < 256; b++) {
			uint32_t crc = k == 0 ? b : table[k - 1][b];

			for (int bit = 0; bit < 8; bit++)
				crc = crc >> 1 ^ ((crc & 1) != 0 ? POLYNOMIAL : 0);
			table[k][b] = crc;
		}
	}
}

uint32_t crc32c_add(uint32_t crc, const unsigned char *data, size_t len)
{
	if (table[0][1] == 0)
		fill_table();
	crc = ~crc;
	for (; len >= 8; data += 8, len -= 8)
		crc = table[7][(crc ^ data[0]) & 0xFF] ^ table[6][(crc >> 8 ^ data[1]) & 0xFF] ^
		      table[5][(crc >> 16 ^ data[2]) & 0xFF] ^ table[4][crc >> 24 ^ data[3]] ^ table[3][data[4]] ^
		      table[2][data[5]] ^ table[1][data[6]] ^ table[0][data[7]];
	for (; len > 0; data++, len--)
		crc = table[0][(crc ^ *data) & 0xFF] ^ crc >> 8;
	return ~crc;
}
