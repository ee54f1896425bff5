#include "shell/client/confirm.h"

#include "core/base/try.h"
#include "shell/client/api.h"
#include "shell/client/expect.h"
#include "shell/client/shell.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

int confirm(struct shell *sh, const struct options *o, const char *effect, const char *typed, struct err *e)
{
	json_auto_t *status = NULL;
	char answer[128];
	bool yes;

	if (o->yes && typed == NULL)
		return ERR_OK;
	fflush(sh->out.stream);
	fputs(effect, stderr);
	if (typed != NULL && o->confirm != NULL)
		return strcmp(o->confirm, typed) == 0
		               ? ERR_OK
		               : err_set(e, ERR_REFUSED, "cancelled: --confirm \"%s\" does not match \"%s\"", o->confirm,
		                         typed);
	if (!isatty(STDIN_FILENO)) {
		if (typed != NULL)
			shell_hint(sh, "review the effects above, then pass --confirm %s to proceed", typed);
		else
			shell_hint(sh, "review the effects above, then pass -y (--yes) to proceed");
		return err_set(e, ERR_INVAL, "confirmation required, but standard input is not a terminal");
	}
	TRY(api_get(sh, "/v1/status", &status, e));
	expect_remember(sh, status);
	if (typed != NULL)
		fprintf(stderr, "type \"%s\" to continue: ", typed);
	else
		fprintf(stderr, "continue? [y/N] ");
	if (fgets(answer, sizeof answer, stdin) == NULL) {
		answer[0] = '\0'; /* the end of input or Ctrl-C is no yes */
		clearerr(stdin);
		fputc('\n', stderr);
	}
	answer[strcspn(answer, "\r\n")] = '\0';
	yes = typed != NULL ? strcmp(answer, typed) == 0 : strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
	return yes ? ERR_OK : err_set(e, ERR_REFUSED, "cancelled: not confirmed");
}
