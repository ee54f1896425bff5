"""Settings and plugins, which the binary log omits, in backups and restores."""

from backups import WAIT_S, init, listing, restore, wait_restorable
from lab import MYSQL, wait_for
from scenario import ENGINES, scenario
from verification import shell


@scenario(layouts=("arbiter",), empty={tuple(set(ENGINES) - set(MYSQL)): "its settings are in the data directory"}, spoils=True)
def test_a_copy_starts_with_the_settings_that_only_its_backup_has(group):
    shell(group, "-y", "group", "edit-config", "main", "--set", "innodb_default_row_format=compact")
    init(group)
    shell(group, "-y", "group", "edit-config", "main", "--set", "innodb_default_row_format=")
    shell(group, "-y", "group", "restore", "main", "--latest", "--as", "other", "--port", "5440", "--vip", "10.77.0.101")
    client = [word.replace(group.env["LAB_DB_PORT"], "5440") for word in group.client_command("10.77.0.101", False)]
    assert group.run("client", *client, input="SELECT @@innodb_default_row_format, @@event_scheduler").stdout.split() == ["compact", "OFF"]
    shell(group, "-y", "group", "edit-config", "other", "--set", "lock_wait_timeout=77")


@scenario(layouts=("single",), empty={tuple(set(ENGINES) - set(MYSQL)): "logs the creation of an extension"}, spoils=True)
def test_a_new_plugin_causes_a_base_backup(group):
    plugin, library = ("ed25519", "auth_ed25519") if group.engine == "mariadb" else ("mysql_no_login", "mysql_no_login")
    init(group, "log_interval=2s")
    group.admin_sql(group.first, "INSTALL PLUGIN {0} SONAME '{1}.so'; CREATE USER plugged IDENTIFIED WITH {0}".format(plugin, library))
    wait_for("a second backup", lambda: len(listing(group)["backups"]) == 2, WAIT_S, every=1)
    assert group.write(1)
    wait_restorable(group)
    assert len(listing(group)["ranges"]) == 2 and len(listing(group)["backups"]) == 2
    restore(group, [1], "--latest")
    assert plugin in group.admin_sql(group.first, "SHOW CREATE USER plugged")
