"""The settings of a group that is restored under another name."""

from backups import init
from lab import MYSQL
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
