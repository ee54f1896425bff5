/* Encryption of secrets, from the key file to the stored form of a group's document. */
#include "core/crypto/trust_files.h"
#include "core/records/group_secrets.h"
#include "core/node/node.h"
#include "core/records/secrets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define KEY_A "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define KEY_B "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100"

static const char document[] =
        "{\"settings\":{\"work_mem\":\"8MB\",\"application_name\":\"enc1:x\",\"archive_command\":\"up 'hidden' \\\\ é\","
        "\"app.password\":4711},\"hba\":[\"host all all all ldap ldapbindpasswd=hidden\"],"
        "\"primary\":{\"settings\":{\"App.Api_Key\":\"hidden\"}},\"replica\":{\"settings\":{\"restore_command\":\"\"}},"
        "\"nodes\":{\"n1\":{\"settings\":{\"primary_conninfo\":\"hidden\"},\"hba\":[\"hidden\"]}}}";

static char dir[] = "/tmp/mha-secrets-XXXXXX";
static struct config config = {.node = (char *)"n1", .role = NODE_DATA, .state_dir = dir};
static const struct node node = {.config = &config};
const struct node *const this_node = &node;

static void any_change_of_the_text_is_noticed(void **)
{
	struct keyring r = {0}, other = {0};
	char *text = NULL, *again = NULL, *plain = NULL;

	assert_int_equal(keyring_parse(&r, KEY_A, NULL), ERR_OK);
	assert_int_equal(keyring_parse(&other, KEY_B, NULL), ERR_OK);
	assert_int_equal(cipher_encrypt(&r.keys[0], "here", "secret", &text, NULL), ERR_OK);
	assert_int_equal(cipher_encrypt(&r.keys[0], "here", "secret", &again, NULL), ERR_OK);
	assert_string_not_equal(text, again);
	assert_int_equal(cipher_decrypt(&other, "here", text, &plain, NULL), ERR_NOTFOUND);
	assert_int_equal(cipher_decrypt(&r, "there", text, &plain, NULL), ERR_INVAL);
	for (size_t i = strlen(again); i-- > strlen(CIPHER_PREFIX);) {
		char was = text[i];

		text[i] = was == '0' ? '1' : '0';
		again[i] = '\0';
		assert_int_not_equal(cipher_decrypt(&r, "here", text, &plain, NULL), ERR_OK);
		assert_int_not_equal(cipher_decrypt(&r, "here", again, &plain, NULL), ERR_OK);
		text[i] = was;
	}
	assert_int_equal(cipher_decrypt(&r, "here", text, &plain, NULL), ERR_OK);
	assert_string_equal(plain, "secret");
	free(text);
	free(again);
	free(plain);
}

static void assert_file(const char *expected)
{
	char *text = NULL;

	assert_int_equal(trust_files_load(&config, KEYRING_FILE, &text, NULL), ERR_OK);
	assert_string_equal(text, expected);
	free(text);
}

static void the_key_file_loses_nothing(void **)
{
	assert_int_equal(trust_files_save(&config, KEYRING_FILE, KEY_A "\ndamaged", NULL), ERR_OK);
	assert_int_equal(secrets_add_keys(KEY_B "\n" KEY_B "\n", NULL), ERR_OK);
	assert_file(KEY_A "\ndamaged\n" KEY_B "\n");
	assert_int_equal(secrets_sync(NULL), ERR_OK);
	trust_files_remove(&config, KEYRING_FILE);
	assert_int_equal(secrets_sync(NULL), ERR_OK);
	assert_file(KEY_B "\n" KEY_A "\n");
}

static void only_the_secrets_of_a_document_are_encrypted(void **)
{
	json_t *doc = json_loads(document, 0, NULL), *read = NULL;
	const struct keyring_key *key;
	char *stored = NULL, *again = NULL;
	struct err e = ERR_INIT;

	assert_int_equal(secrets_new_key(&key, NULL), ERR_OK);
	secrets_use_key(key->id);
	assert_int_equal(group_secrets_encrypt("main", doc, &stored, NULL), ERR_OK);
	assert_null(strstr(stored, "hidden"));
	assert_null(strstr(stored, ":4711}"));
	assert_non_null(strstr(stored, "\"work_mem\":\"8MB\""));
	assert_int_equal(group_secrets_decrypt("other", stored, &read, &e), ERR_INVAL);
	assert_int_equal(group_secrets_decrypt("main", stored, &read, &e), ERR_OK);
	assert_true(json_equal(doc, read));
	json_decref(read);
	read = json_loads(stored, 0, NULL);
	assert_int_equal(group_secrets_encrypt("main", read, &again, NULL), ERR_OK);
	assert_string_equal(again, stored);
	json_decref(read);
	json_decref(doc);
	free(stored);
	free(again);
}

static void plain_text_is_stored_only_before_a_key_is_committed(void **)
{
	json_t *doc = json_loads(document, 0, NULL);
	struct err e = ERR_INIT;
	char *stored = NULL;

	secrets_use_key("0123456789abcdef");
	assert_int_equal(group_secrets_encrypt("main", doc, &stored, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "node n1 lacks the key"));
	secrets_use_key("");
	assert_int_equal(group_secrets_encrypt("main", doc, &stored, &e), ERR_OK);
	assert_string_equal(stored, document);
	json_decref(doc);
	free(stored);
}

static int make_dirs(void **)
{
	return mkdtemp(dir) != NULL ? trust_files_make_dirs(&config, NULL) : -1;
}

static int remove_dirs(void **)
{
	static const char *const names[] = {"tls/" KEYRING_FILE, "tls", "roster", ""};
	char path[100];

	for (size_t i = 0; i < countof(names); i++) {
		snprintf(path, sizeof path, "%s/%s", dir, names[i]);
		(void)remove(path);
	}
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(any_change_of_the_text_is_noticed),
	        cmocka_unit_test(the_key_file_loses_nothing),
	        cmocka_unit_test(only_the_secrets_of_a_document_are_encrypted),
	        cmocka_unit_test(plain_text_is_stored_only_before_a_key_is_committed),
	};

	return cmocka_run_group_tests(tests, make_dirs, remove_dirs);
}
