#include "core/telemetry/alert_format.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/crypto/base64.h"
#include "core/http/url.h"

#include <ctype.h>
#include <curl/curl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define TEXT_MAX_BYTES   2048       /* WeCom's limit. The other robots accept more, even if every byte is escaped. */
#define SECRET_MARK      "#secret=" /* a URL's fragment is never sent, not even by release 0.5 */
#define SECRET_MIN_BYTES 6          /* shorter parts of a URL are not hidden in errors */
#define SIGNATURE_SIZE   BASE64_SIZE(SHA256_DIGEST_LENGTH)

enum format { FORMAT_GENERIC, FORMAT_DINGTALK, FORMAT_WECOM, FORMAT_FEISHU, FORMAT_SLACK, FORMAT_COUNT };

static const struct {
	const char *name, *path;
	const char *code, *message; /* members of the response */
	json_int_t busy_code;       /* the rate limit is exceeded */
	int gap_ms;
} formats[FORMAT_COUNT] = {
        [FORMAT_GENERIC] = {"the webhook", "", "errcode", "errmsg", 0, 0},
        [FORMAT_DINGTALK] = {"DingTalk", "*/robot/send", "errcode", "errmsg", 130101, 3200},
        [FORMAT_WECOM] = {"WeCom", "*/cgi-bin/webhook/send", "errcode", "errmsg", 45009, 3200},
        [FORMAT_FEISHU] = {"Feishu", "*/open-apis/bot/v2/hook/?*", "code", "msg", 11232, 700},
        [FORMAT_SLACK] = {"Slack", "*/services/T*/B*/?*", "", "", 0, 1000},
};

static enum format find_format(const char *url)
{
	AUTO(free_local) char *path = url_path(url);

	if (path == nullptr)
		return FORMAT_GENERIC;
	for (size_t len = strlen(path); len > 0 && path[len - 1] == '/'; len--)
		path[len - 1] = '\0';
	for (enum format f = FORMAT_DINGTALK; f < FORMAT_COUNT; f++)
		if (fnmatch(formats[f].path, path, 0) == 0)
			return f;
	return FORMAT_GENERIC;
}

/* nullptr if the robot requires no signature. */
static const char *find_robot_secret(const char *url)
{
	const char *mark = strstr(url, SECRET_MARK);

	return mark != nullptr ? mark + strlen(SECRET_MARK) : nullptr;
}

int alert_format_check(const char *url, struct err *e)
{
	const char *host = strstr(url, "//") + strlen("//");
	AUTO(free_local) char *server = strndup(url, host - url + strcspn(host, "/?#"));
	AUTO(free_local) char *origin = url_origin(server);
	const char *secret = find_robot_secret(url);
	enum format f = find_format(url);

	if (origin == nullptr)
		return err_set(e, ERR_INVAL, "invalid target: the URL's host or port is malformed");
	if (secret != nullptr && f != FORMAT_DINGTALK && f != FORMAT_FEISHU)
		return err_set(e, ERR_INVAL, "invalid target: only DingTalk and Feishu robots take " SECRET_MARK);
	if (secret != nullptr && secret[0] == '\0')
		return err_set(e, ERR_INVAL, "invalid target: the robot's secret must follow " SECRET_MARK);
	return ERR_OK;
}

bool alert_format_is_generic(const char *url)
{
	return find_format(url) == FORMAT_GENERIC;
}

int alert_format_gap_ms(const char *url)
{
	return formats[find_format(url)].gap_ms;
}

/* See ALERT_IS_EVENT. */
static bool is_event(const json_t *alert)
{
	return strstr(object_text(alert, "labels"), "event=") != nullptr;
}

/* The end of an event's alert only closes its record. People would read it as the end of the trouble. */
bool alert_format_omits(const char *url, const json_t *alert)
{
	return is_event(alert) && object_number(alert, "ended_ms") > 0 && find_format(url) != FORMAT_GENERIC;
}

/* --- requests --- */

static void sign(const char *key, const char *text, unsigned char ret[SHA256_DIGEST_LENGTH])
{
	(void)HMAC(EVP_sha256(), key, (int)strlen(key), (const unsigned char *)text, strlen(text), ret, nullptr);
}

/* It begins with the product's name, which a robot's keyword filter can require. A retry can be late, so it has the times. */
static void write_text(const json_t *alert, struct buf *out)
{
	const char *labels = object_text(alert, "labels");
	json_int_t ended_ms = object_number(alert, "ended_ms");
	char when[32];

	buf_printf(out, "mha4rdb %s: %s alert %s is %s\n", object_text(alert, "cluster"), object_text(alert, "severity"),
	           object_text(alert, "rule"), ended_ms > 0 ? "resolved" : "firing");
	if (labels[0] != '\0')
		buf_printf(out, "%s\n", labels);
	buf_printf(out, "id %" JSON_INTEGER_FORMAT ", since %s", object_number(alert, "id"),
	           clock_format_wall(object_number(alert, "started_ms"), when));
	if (ended_ms > 0)
		buf_printf(out, ", until %s", clock_format_wall(ended_ms, when));
	if (is_event(alert))
		buf_puts(out, "\nan event: no resolution follows, see `mha-shell cluster status`");
	buf_printf(out, "\n%s", object_text(alert, "text"));

	if (out->len > TEXT_MAX_BYTES) {
		out->len = str_border(out->data, TEXT_MAX_BYTES - strlen("..."));
		buf_puts(out, "...");
	}
}

/* DingTalk signs the time in milliseconds and the secret with the secret, and expects both in the query. */
static void sign_dingtalk(const char *secret, struct buf *url)
{
	AUTO(buf_done) struct buf signed_text = {};
	unsigned char digest[SHA256_DIGEST_LENGTH];
	char signature[SIGNATURE_SIZE];
	int64_t now_ms = clock_wall_ms();

	buf_printf(&signed_text, "%" PRId64 "\n%s", now_ms, secret);
	sign(secret, signed_text.data, digest);

	char *escaped = curl_easy_escape(nullptr, base64_encode(digest, sizeof digest, signature), 0);

	buf_printf(url, "%ctimestamp=%" PRId64 "&sign=%s", strchr(url->data, '?') != nullptr ? '&' : '?', now_ms, escaped);
	curl_free(escaped);
}

/* Feishu signs an empty text with the time in seconds and the secret, and expects both in the document. */
static void sign_feishu(const char *secret, json_t *document)
{
	AUTO(buf_done) struct buf key = {};
	unsigned char digest[SHA256_DIGEST_LENGTH];
	char signature[SIGNATURE_SIZE];
	int64_t now_s = clock_wall_ms() / 1000;

	buf_printf(&key, "%" PRId64 "\n%s", now_s, secret);
	sign(key.data, "", digest);
	json_object_set_new(document, "timestamp", json_sprintf("%" PRId64, now_s));
	json_object_set_new(document, "sign", json_string(base64_encode(digest, sizeof digest, signature)));
}

/* Slack reads <...> as a link or a mention even without markup. */
static json_t *slack_document(const char *text)
{
	AUTO(buf_done) struct buf escaped = {};

	for (const char *c = text; *c != '\0'; c++) {
		if (*c == '&')
			buf_puts(&escaped, "&amp;");
		else if (*c == '<')
			buf_puts(&escaped, "&lt;");
		else if (*c == '>')
			buf_puts(&escaped, "&gt;");
		else
			buf_add(&escaped, c, 1);
	}
	return json_pack("{s:s,s:b}", "text", escaped.data, "mrkdwn", false);
}

static json_t *robot_document(enum format f, const json_t *alert)
{
	AUTO(buf_done) struct buf text = {};

	write_text(alert, &text);
	if (f == FORMAT_SLACK)
		return slack_document(text.data);
	if (f == FORMAT_FEISHU)
		return json_pack("{s:s,s:{s:s}}", "msg_type", "text", "content", "text", text.data);
	return json_pack("{s:s,s:{s:s}}", "msgtype", "text", "text", "content", text.data);
}

static void write_body(const json_t *document, struct buf *out)
{
	AUTO(free_local) char *text = json_dumps(document, JSON_COMPACT);

	buf_puts(out, text);
}

void alert_format_request(const char *url, const char *secret, const json_t *alert, struct alert_request *ret)
{
	const char *robot_secret = find_robot_secret(url);
	unsigned char digest[SHA256_DIGEST_LENGTH];
	enum format f = find_format(url);

	buf_add(&ret->url, url, strcspn(url, "#"));
	if (f == FORMAT_GENERIC) {
		write_body(alert, &ret->body);
		sign(secret, ret->body.data, digest);
		buf_puts(&ret->header, "X-Mha-Signature: sha256=");
		buf_add_hex(&ret->header, digest, sizeof digest);
		return;
	}

	json_auto_t *document = robot_document(f, alert);

	if (f == FORMAT_DINGTALK && robot_secret != nullptr)
		sign_dingtalk(robot_secret, &ret->url);
	if (f == FORMAT_FEISHU && robot_secret != nullptr)
		sign_feishu(robot_secret, document);
	write_body(document, &ret->body);
}

void alert_request_done(struct alert_request *r)
{
	buf_done(&r->url);
	buf_done(&r->header);
	buf_done(&r->body);
}

/* --- responses --- */

/* A receiver's message may repeat its URL. Each part of that is overwritten, except the names of parameters. */
static void quote(const char *url, const char *message, struct buf *out)
{
	static const char separators[] = "/?&=#:@";

	buf_puts(out, message[0] != '\0' ? ": " : "");
	buf_add_escaped(out, message, "");
	for (const char *part = url; *part != '\0'; part += strspn(part, separators)) {
		size_t len = strcspn(part, separators);
		bool is_secret = len >= SECRET_MIN_BYTES && (part[len] != '=' || part[len + 1] == '\0' || part[len + 1] == '=');

		for (char *at = out->data; is_secret && (at = memmem(at, strlen(at), part, len)) != nullptr; at += len)
			memset(at, '*', len);
		part += len;
	}
}

/* Some relays write numbers as strings. */
static json_int_t read_code(const json_t *answer, const char *key)
{
	if (json_is_string(json_object_get(answer, key)))
		return strtoll(object_text(answer, key), nullptr, 10);
	return object_number(answer, key);
}

/* A generic webhook need not answer with a document, and may use "code" for its success. So only a robot's way of refusing
 * counts, as a relay passes it on: errcode, one of Feishu's codes, or "ok": false. */
static int judge_generic(const char *url, const json_t *answer, struct err *e)
{
	json_int_t errcode = read_code(answer, "errcode"), code = read_code(answer, "code");
	const char *word = object_text(answer, "errcode");
	AUTO(buf_done) struct buf said = {};

	if (isalpha((unsigned char)word[0]) && strcasecmp(word, "ok") != 0 && strcasecmp(word, "success") != 0) {
		quote(url, word, &said);
		return err_set(e, ERR_REFUSED, "rejected in the response%s", said.data);
	}
	if (errcode != 0 && errcode != 200) {
		quote(url, object_text(answer, "errmsg"), &said);
		return err_set(e, ERR_REFUSED, "rejected with code %" JSON_INTEGER_FORMAT "%s", errcode, said.data);
	}
	if (code / 1000 == 19) {
		quote(url, object_text(answer, "msg"), &said);
		return err_set(e, ERR_REFUSED, "rejected with code %" JSON_INTEGER_FORMAT "%s", code, said.data);
	}
	if (json_is_false(json_object_get(answer, "ok"))) {
		quote(url, object_text(answer, "error"), &said);
		return err_set(e, ERR_REFUSED, "rejected in the response%s", said.data);
	}
	return ERR_OK;
}

/* Only the robot's own confirmation counts, and not the page of a proxy. */
static int judge_robot(enum format f, const char *url, const json_t *answer, struct err *e)
{
	const json_t *member = json_object_get(answer, formats[f].code);
	AUTO(buf_done) struct buf said = {};

	if (member == nullptr && f == FORMAT_FEISHU)
		member = json_object_get(answer, "StatusCode"); /* older installations */
	if (!json_is_integer(member))
		return err_set(e, ERR_REFUSED, "the response is not a confirmation from %s", formats[f].name);

	json_int_t code = json_integer_value(member);

	if (code == 0)
		return ERR_OK;
	quote(url, object_text(answer, formats[f].message), &said);
	return err_set(e, code == formats[f].busy_code ? ERR_UNREACHABLE : ERR_REFUSED,
	               "rejected by %s with code %" JSON_INTEGER_FORMAT "%s", formats[f].name, code, said.data);
}

static bool is_busy(long status)
{
	return status == 408 || status == 429 || (status >= 502 && status <= 504);
}

int alert_format_judge(const char *url, const struct http_post_reply *reply, struct err *e)
{
	json_auto_t *answer = json_loadb(reply->body, reply->body_len, 0, nullptr);
	AUTO(buf_done) struct buf said = {};
	enum format f = find_format(url);

	if (reply->status == 0)
		return err_set(e, ERR_UNREACHABLE, "unreachable: %s", reply->error);
	if (reply->status / 100 != 2) {
		/* Slack's error is one word, such as channel_is_archived. */
		bool is_word = f == FORMAT_SLACK && strspn(reply->body, "abcdefghijklmnopqrstuvwxyz_") == reply->body_len;

		quote(url, is_word ? reply->body : object_text(answer, formats[f].message), &said);
		return err_set(e, is_busy(reply->status) ? ERR_UNREACHABLE : ERR_REFUSED, "rejected with HTTP status %ld%s",
		               reply->status, said.data);
	}
	if (f == FORMAT_GENERIC)
		return judge_generic(url, answer, e);
	if (f == FORMAT_SLACK && strcmp(reply->body, "ok") == 0)
		return ERR_OK;
	return judge_robot(f, url, answer, e);
}
