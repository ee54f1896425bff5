#include "core/setup/renew_token.h"

#include "core/base/option.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/os/secrecy.h"
#include "core/setup/admit.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define EX_FAILED 1

bool renew_token_is_given(int argc, char **argv)
{
	for (int i = 1; i < argc; i++)
		if (strcmp(argv[i], "-") == 0 || strncmp(argv[i], "mha1.", strlen("mha1.")) == 0)
			return true;
	return false;
}

static int renew(const char *path, const char *text, struct join_reply *reply, struct err *e)
{
	char line[TOKEN_TEXT_MAX + 2];
	AUTO(config_free_local) struct config *c = nullptr;
	struct token token;

	if (strcmp(text, "-") == 0)
		text = fgets(line, sizeof line, stdin);
	if (text == nullptr)
		return err_set(e, ERR_INVAL, "standard input has no token");
	TRY(token_parse(text, &token, e));
	TRY(config_load(path, &c, e));
	TRY(admit_renew(c, &token, reply, e));
	printf("node %s has a new certificate and trusts the cluster's present CA: start mhad\n", c->node);
	return ERR_OK;
}

int renew_token_main(int argc, char **argv)
{
	const char *path = CONFIG_DEFAULT_PATH;
	struct join_reply reply = {};
	struct err e = ERR_INIT;
	const struct option_row rows[] = {{.name = "config", .text = &path}, {}};

	if (option_parse(argc, argv, rows) != OPTION_OK || optind + 1 != argc)
		return option_usage(OPTION_WRONG, "usage: mhad renew TOKEN | - [--config FILE]\n");
	secrecy_begin();
	if (renew(path, argv[optind], &reply, &e) == ERR_OK)
		return 0;
	fprintf(stderr, "mhad: %s\n", e.text);
	return EX_FAILED;
}
