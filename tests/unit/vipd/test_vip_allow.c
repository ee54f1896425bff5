#include "vipd/allow.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/vipd/address.h"

static char path[] = "/tmp/test_vip_allow.XXXXXX";

static int make_file(void **state)
{
	int fd;

	(void)state;
	memcpy(path + sizeof path - 7, "XXXXXX", 6);
	fd = mkstemp(path);
	if (fd >= 0)
		close(fd);
	return fd >= 0 ? 0 : -1;
}

static int remove_file(void **state)
{
	(void)state;
	return unlink(path);
}

static int load(const char *text, struct allow *a, struct err *e)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(text, f);
	fclose(f);
	return allow_load(path, a, e);
}

static void refused(const char *text, enum err_code code, const char *why)
{
	struct allow a = {0};
	struct err e = ERR_INIT;

	assert_int_equal(load(text, &a, &e), code);
	if (strstr(e.text, why) == NULL)
		fail_msg("\"%s\" does not say \"%s\"", e.text, why);
	assert_int_equal(a.vip_count, 0);
}

static void every_kind_of_line_is_understood(void **state)
{
	struct vip_addr vip = ip("10.77.0.101"), peer = ip("10.77.0.11");
	struct allow a;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load("# the cluster's\n\nvip 10.77.0.100/32 dev eth0\n\tvip 10.77.0.101 dev br0 # no prefix: /32\n"
	                      "port 5432\nport 5433\npeer 10.77.0.11\npeer 10.77.0.11\n",
	                      &a, &e),
	                 ERR_OK);
	assert_int_equal(a.vip_count, 2);
	assert_string_equal(a.links[a.vips[1].link].dev, "br0");
	assert_string_equal(a.vips[1].text, "10.77.0.101");
	assert_int_equal(allow_find_vip(&a, vip), 1);
	assert_int_equal(allow_find_vip(&a, peer), -1);
	assert_int_equal(allow_find_port(&a, 5433), 1);
	assert_int_equal(allow_find_port(&a, 22), -1);
	assert_int_equal(a.peer_count, 1);
	assert_true(allow_is_peer(&a, peer));
	assert_false(allow_is_peer(&a, vip));
	assert_int_equal(allow_all(&a).vips, 3);
	assert_int_equal(allow_all(&a).ports, 3);
}

static void an_empty_file_allows_nothing(void **state)
{
	struct allow a;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load("", &a, &e), ERR_OK);
	assert_int_equal(allow_all(&a).vips, 0);
	assert_int_equal(allow_all(&a).ports, 0);
}

static void a_wrong_line_is_named_with_its_number(void **state)
{
	(void)state;
	refused("port 1\nvip 10.77.0.100/24 dev eth0\n", ERR_INVAL, "line 2: vip \"10.77.0.100/24\": the prefix must be /32");
	refused("vip 10.77.0.100 eth0\n", ERR_INVAL, "vip ADDRESS/32 [dev INTERFACE]");
	refused("vip 10.77.0 dev eth0\n", ERR_INVAL, "not an IPv4 address");
	refused("vip fd00::1/64 dev eth0\n", ERR_INVAL, "the prefix must be /128");
	refused("vip fd00::1/32 dev eth0\n", ERR_INVAL, "the prefix must be /128");
	refused("vip fd00:::1 dev eth0\n", ERR_INVAL, "not an IPv6 address");
	refused("vip fe80::1 dev eth0\n", ERR_INVAL, "not a valid host address");
	refused("vip ff02::1 dev eth0\n", ERR_INVAL, "not a valid host address");
	refused("vip ::1 dev lo\n", ERR_INVAL, "not a valid host address");
	refused("vip ::ffff:10.0.0.1 dev eth0\n", ERR_INVAL, "write it as IPv4");
	refused("vip fd00::1 dev eth0\nvip FD00:0::1/128 dev eth0\n", ERR_INVAL, "twice");
	refused("peer-net fd00::1/64\n", ERR_INVAL, "is a host address");
	refused("peer-net fd00::/129\n", ERR_INVAL, "prefix");
	refused("vip 127.0.0.1 dev lo\n", ERR_INVAL, "not a valid host address");
	refused("vip 224.0.0.18 dev eth0\n", ERR_INVAL, "not a valid host address");
	refused("vip 10.77.0.100 dev averyveryverylongname\n", ERR_INVAL, "longer than 15");
	refused("port 0\n", ERR_INVAL, "port");
	refused("port 70000\n", ERR_INVAL, "port");
	refused("port 5432\nport 5432\n", ERR_INVAL, "twice");
	refused("peer n1\n", ERR_INVAL, "not an IPv4 address");
	refused("ports 5432\n", ERR_INVAL, "expected vip, vip-net, port");
	refused("peer-net 10.77.0.0\n", ERR_INVAL, "peer-net ADDRESS/BITS");
	refused("peer-net 10.77.0.1/24\n", ERR_INVAL, "is a host address");
	refused("peer-net 0.0.0.0/0\n", ERR_INVAL, "prefix");
	refused("peer-net 10.0.0.0/33\n", ERR_INVAL, "prefix");
	refused("peer-net 224.0.0.0/8\n", ERR_INVAL, "no valid host addresses");
	refused("vip a b c d e\n", ERR_INVAL, "too many fields");
}

static void a_file_from_windows_is_read_or_explained(void **state)
{
	struct allow a;

	(void)state;
	assert_int_equal(load("\xef\xbb\xbfVIP 10.77.0.100/32 DEV Eth0\r\nPort 5432 # main\r\n", &a, NULL), ERR_OK);
	assert_string_equal(a.links[a.vips[0].link].dev, "Eth0");
	assert_int_equal(a.ports[0], 5432);
	refused("\xff\xfev", ERR_INVAL, "UTF-16");
	refused("# comment\rport 5432\r", ERR_INVAL, "carriage return");
	refused("peer db2\n", ERR_INVAL, "host names are not allowed");
}

static void only_hosts_inside_a_peer_net_can_be_named(void **state)
{
	const struct vip_addr wanted[] = {ip("10.77.0.11"), ip("10.77.1.12"), ip("10.78.0.1"), ip("192.168.3.3"),
	                                  ip("10.77.1.12")};
	struct vip_addr all[ALLOW_ALL_PEERS];
	struct allow a;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load("peer 10.77.0.11\npeer-net 10.77.0.0/16\npeer-net 192.168.3.3/32\n", &a, &e), ERR_OK);
	assert_false(allow_is_peer(&a, wanted[1]));
	assert_int_equal(allow_name_peers(&a, wanted, 5, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "10.78.0.1 is not a peer"));
	assert_int_equal(allow_peers(&a, all), 3);
	assert_true(allow_is_peer(&a, wanted[1]));
	assert_true(allow_is_peer(&a, wanted[3]));
	assert_false(allow_is_peer(&a, wanted[2]));
	assert_int_equal(allow_name_peers(&a, wanted, 1, &e), ERR_OK);
	assert_int_equal(allow_peers(&a, all), 1);
	assert_true(allow_is_peer(&a, wanted[0]));
	assert_false(allow_is_peer(&a, wanted[1]));
}

static void a_full_list_is_refused_not_cut(void **state)
{
	char text[64 * 40] = "";
	size_t len = 0;
	int i;

	(void)state;
	for (i = 0; i <= ALLOW_MAX_PORTS; i++)
		len += (size_t)snprintf(text + len, sizeof text - len, "port %d\n", 1000 + i);
	refused(text, ERR_INVAL, "more than 128 ports");
}

static void a_file_that_others_may_write_is_refused(void **state)
{
	struct allow a;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load("port 1\n", &a, &e), ERR_OK);
	chmod(path, 0664);
	assert_int_equal(allow_load(path, &a, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "chmod go-w"));
	chmod(path, 0600);
	if (geteuid() != 0)
		return;
	assert_int_equal(chown(path, 65534, 65534), 0);
	assert_int_equal(allow_load(path, &a, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "owned by uid 65534"));
}

static void a_set_reads_as_its_members(void **state)
{
	struct vip_set both = {2, 1}, none = {0, 0};
	struct allow a;
	struct err e = ERR_INIT;
	char text[64];

	(void)state;
	assert_int_equal(load("vip 10.77.0.100 dev eth0\nvip 10.77.0.101 dev eth0\nport 5432\n", &a, &e), ERR_OK);
	assert_string_equal(allow_describe(&a, &both, text, sizeof text), "10.77.0.101, port 5432");
	assert_string_equal(allow_describe(&a, &none, text, sizeof text), "nothing");
	assert_string_equal(allow_describe(&a, &both, text, 5), "10.7");
}

static void a_missing_file_says_what_to_write(void **state)
{
	struct allow a;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(allow_load("/nowhere/vip.allow", &a, &e), ERR_NOTFOUND);
	assert_non_null(strstr(e.text, "/nowhere/vip.allow"));
}

static int claim(struct allow *a, const char *address)
{
	return allow_claim_vip(a, ip(address), NULL);
}

static void only_the_ranges_can_be_claimed(void **state)
{
	struct err e = ERR_INIT;
	struct allow a;
	struct vip_set claimed;

	(void)state;
	assert_int_equal(load("vip 10.1.0.1/32 dev eth0\nvip-net 10.77.0.0/24 dev eth1\nport-range 5440-5441\npeer "
	                      "10.77.0.11\n",
	                      &a, NULL),
	                 ERR_OK);
	assert_int_equal(claim(&a, "10.77.1.1"), ERR_REFUSED);
	assert_int_equal(claim(&a, "10.77.0.0"), ERR_REFUSED);
	assert_int_equal(allow_claim_vip(&a, ip("10.77.0.255"), &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "broadcast"));
	assert_int_equal(claim(&a, "10.77.0.11"), ERR_REFUSED);
	assert_int_equal(allow_claim_port(&a, 5439, NULL), ERR_REFUSED);
	assert_int_equal(allow_claim_port(&a, 5442, NULL), ERR_REFUSED);
	assert_int_equal(allow_next_port(&a, 5434), 5440);
	assert_int_equal(allow_next_port(&a, 5441), 5441);
	assert_int_equal(allow_next_port(&a, 5442), 5440);
	for (int round = 0; round < 2 * ALLOW_MAX_PORTS; round++) { /* slots are reused */
		assert_int_equal(claim(&a, "10.1.0.1"), ERR_OK);
		assert_int_equal(claim(&a, "10.77.0.101"), ERR_OK);
		assert_int_equal(allow_claim_port(&a, 5441, NULL), ERR_OK);
		assert_string_equal(a.links[a.vips[1].link].dev, "eth1");
		claimed = allow_claimed(&a);
		assert_true(claimed.vips == 2 && claimed.ports == 1);
		allow_unclaim(&a, &claimed);
	}
	assert_int_equal(claim(&a, "0.0.0.0"), ERR_REFUSED);
	assert_int_equal(allow_claim_port(&a, 0, NULL), ERR_REFUSED);
	refused("port-range 5441-5440\n", ERR_INVAL, "the last port");
	refused("vip-net 10.77.0.0/24 dev\n", ERR_INVAL, "dev INTERFACE");
}

static void ipv6_networks_permit_only_their_own_addresses(void **state)
{
	const struct vip_addr peers[] = {ip("fd77::11"), ip("fd78::11")};
	struct err e = ERR_INIT;
	struct allow a;

	(void)state;
	assert_int_equal(load("vip-net fd77::100/121 dev eth1\npeer-net fd77::/64\n", &a, &e), ERR_OK);
	assert_int_equal(allow_claim_vip(&a, ip("FD77:0::17f"), &e), ERR_OK);
	assert_string_equal(a.vips[0].text, "fd77::17f");
	assert_int_equal(allow_claim_vip(&a, ip("fd77::100"), NULL), ERR_REFUSED);
	assert_int_equal(allow_claim_vip(&a, ip("0.0.1.1"), NULL), ERR_REFUSED);
	assert_int_equal(allow_claim_vip(&a, ip("fd77::180"), &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "vip fd77::180/128 dev"));
	assert_int_equal(allow_name_peers(&a, peers, 2, NULL), ERR_REFUSED);
	assert_true(allow_is_peer(&a, peers[0]));
	assert_false(allow_is_peer(&a, peers[1]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(ipv6_networks_permit_only_their_own_addresses, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(every_kind_of_line_is_understood, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(only_the_ranges_can_be_claimed, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(an_empty_file_allows_nothing, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(a_wrong_line_is_named_with_its_number, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(a_file_from_windows_is_read_or_explained, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(only_hosts_inside_a_peer_net_can_be_named, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(a_full_list_is_refused_not_cut, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(a_file_that_others_may_write_is_refused, make_file, remove_file),
	        cmocka_unit_test_setup_teardown(a_set_reads_as_its_members, make_file, remove_file),
	        cmocka_unit_test(a_missing_file_says_what_to_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
