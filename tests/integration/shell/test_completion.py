"""TAB in bash and zsh: what is typed in part is completed, and then does what it says."""

import os
import shutil
import sys

import pytest

from lab import REPO
from terminal import Terminal

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from shell_standin import Standin  # noqa: E402

FOLDER = next((f for f in (os.environ.get("MHA_BIN", ""), REPO + "/build/release/bin", REPO + "/build/dev/bin")
               if f and os.access(f + "/mha-shell", os.X_OK)), None)
pytestmark = pytest.mark.skipif(FOLDER is None, reason="mha-shell is not built")

BASH = ". %s/contrib/completion/mha-shell.bash\nPS1='> '\n" % REPO
ZSH = "fpath=(%s $fpath)\nautoload -Uz compinit && compinit -u -d %s/dump\nPS1='> '\nunsetopt prompt_sp\n"


def start(name, folder, node):
    env = {"PATH": os.path.abspath(FOLDER) + ":" + os.environ["PATH"], "MHA_NODE": node.url, "HOME": str(folder), "ZDOTDIR": str(folder)}
    if name == "bash":
        (folder / "rc").write_text(BASH)
        return Terminal(["bash", "--rcfile", str(folder / "rc"), "-i"], **env)
    shutil.copy(REPO + "/contrib/completion/mha-shell.zsh", folder / "_mha-shell")
    (folder / ".zshrc").write_text(ZSH % (folder, folder))
    return Terminal(["zsh", "-i"], **env)


@pytest.mark.parametrize("name", ["bash", "zsh"])
def test_words_and_names_are_completed(name, tmp_path):
    if not shutil.which(name):
        pytest.skip(name + " is not installed")
    node = Standin()
    t = start(name, tmp_path, node)
    try:
        t.expect("> ")
        t.type("mha-shell clu\tstat\t\n")
        t.expect("group main: postgresql")
        t.expect("> ")
        t.type("mha-shell group poli\tma\t\n")  # the group's name comes from the node
        t.expect("durability")
        t.expect("> ")
        t.type("mha-shell group list --f\tcsv\n")
        t.expect("name,engine,state")
        t.type("exit\n")
        assert t.close() == 0
    finally:
        node.close()
