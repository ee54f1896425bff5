"""A setting that stops a server is refused when it is entered, and a failed start is reported with its own cause."""

import pathlib
import socket

import pytest

from dbd import CREATE, FAST, INVAL, OK, START, STOP
from engine_users import USERS, why_not
from mysql_nodes import try_document

IO, CONFIG_ERROR = 3, 13
MYSQL = {"innodb_page_size = '4K'": "created with 16384", "innodb_data_file_path = 'ibdata1:1G:autoextend'": "ibdata1 has",
         "default_time_zone = 'Nowhere'": "Nowhere", "default_storage_engine = 'nothing'": "nothing", "innodb_buffer_pool_size = '100T'": "memory",
         "innodb_read_only = 'ON'": "write", "log_error = '/nowhere/log'": "/nowhere", "tmpdir = '/nowhere'": "/nowhere",
         "innodb_temp_data_file_path = 'x'": "InnoDB", "tls_version = 'TLSv1.1'": "replication needs"}
REFUSED = {"postgresql": {"shared_buffers = '8000GB'": "shared memory", "ssl = 'on'; ssl_cert_file = 'nothing.crt'": "nothing.crt",
                          "logging_collector = 'on'; log_directory = '/nowhere/log'": "/nowhere/log",
                          "logging_collector = 'on'; unix_socket_group = 'nothing'": "Unix-domain",
                          "shared_preload_libraries = '/etc/passwd'": "could not load library"},
           "mariadb": {**MYSQL, "innodb_encrypt_log = 'ON'": "encryption", "ssl_cipher = 'nothing'": "SSL",
                       "innodb_buffer_pool_size = '1'": "innodb_buffer_pool_size >="},
           "mysql": {**MYSQL, "lower_case_table_names = '1'": "created with 0"}}
ACCEPTED = {"postgresql": "shared_preload_libraries = 'pg_stat_statements'; logging_collector = 'on'; shared_buffers = '20MB'",
            "mariadb": "innodb_page_size = '16K'; default_time_zone = '+08:00'; log_error = 'own'; default_storage_engine = 'InnoDB'; "
                       "innodb_buffer_pool_size = '8M'"}
ACCEPTED["mysql"] = ACCEPTED["mariadb"]


@pytest.fixture(params=["postgresql", "mariadb", "mysql", "opengauss"])
def user(request):
    if why_not(request.param):
        pytest.skip(why_not(request.param))
    return USERS[request.param]()


def try_settings(n, settings):
    return try_document(n, *("all set " + setting for setting in settings.split("; ")))


def assert_start_fails(n, code, cause):
    m = n.ask(START)
    assert m.rc == code and cause in m.text.decode(), m.text


@pytest.mark.parametrize("user", REFUSED, indirect=True)
def test_a_setting_that_stops_the_server_is_refused(user, node):
    n = node(1)
    n.do(CREATE)
    n.do(START)
    server = n.server_pid()
    for settings, cause in REFUSED[user.engine].items():
        m = try_settings(n, settings)
        assert m.rc == INVAL and cause in m.text.decode(), (settings, m.text)
    m = try_settings(n, ACCEPTED[user.engine])
    assert m.rc == OK, m.text
    n.promote(1)
    user.write(n)
    assert n.server_pid() == server


def test_a_failed_start_tells_the_host_from_the_data(user, node):
    is_mysql = user.engine in ("mariadb", "mysql")
    n = node(1)
    n.do(CREATE)
    n.do(START)
    n.do(STOP, mode=FAST)
    with socket.create_server(("::", n.port), family=socket.AF_INET6, dualstack_ipv6=True):
        assert_start_fails(n, CONFIG_ERROR, f"another program uses port {n.port}")

    settings = n.instance["settings"]
    n.start_with("nothing_like_it=1" if is_mysql else "shared_preload_libraries='nothing_like_it'")
    assert_start_fails(n, CONFIG_ERROR, "nothing_like_it")

    n.instance["settings"] = settings
    n.start_with("log_error=own" if is_mysql else "shared_preload_libraries=''")
    pathlib.Path(n.data, "ibdata1" if is_mysql else "backup_label").write_bytes(b"damaged " * 4096)
    assert_start_fails(n, IO, "InnoDB" if is_mysql else "backup_label")
