#include "core/crypto/serial.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define DIGITS_MAX         44             /* RFC 5280 allows 40; longer entries of the revocation list are rotation marks */
#define LEFT_TO_RIGHT_MARK "\xe2\x80\x8e" /* invisible, and copied along from some certificate viewers */

static const char *skip(const char *text, const char *prefix)
{
	text += strspn(text, " \t");
	if (strncasecmp(text, prefix, strlen(prefix)) == 0)
		text += strlen(prefix);
	return text;
}

bool serial_parse(const char *text, char ret[SERIAL_SIZE])
{
	const char *end = text + strlen(text);
	const char *bracket;
	char digits[SERIAL_SIZE] = "00";
	size_t count = 0;
	bool has_digit = false;

	text = skip(text, "Serial Number:");
	bracket = text + strspn(text, "-0123456789 ");
	if (*bracket == '(' && end[-1] == ')') {
		text = bracket + 1;
		end--;
	}
	text = skip(skip(text, LEFT_TO_RIGHT_MARK), "serial=");
	for (text = skip(skip(text, "-"), "0x"); text < end; text++) {
		unsigned char c = (unsigned char)*text;

		if (c == ':' || isspace(c))
			continue;
		if (!isxdigit(c) || count == DIGITS_MAX)
			return false;
		has_digit = true;
		if (c != '0' || count > 0)
			digits[++count] = (char)tolower(c);
	}
	if (has_digit) /* digits[0] pads an odd number of digits */
		memcpy(ret, digits + (count % 2 == 0), SERIAL_SIZE - 1);
	return has_digit;
}

int serial_compare(const char *a, const char *b)
{
	return strcmp(a + strspn(a, "-0"), b + strspn(b, "-0"));
}
