"""The status page has a Chinese wording for every reason and default alert. Runs the page's translator in Node.js, without a cluster."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

import alertrules
from lab import REPO

pytestmark = [pytest.mark.skipif(not shutil.which("node"), reason="Node.js is not installed")]
TOP = pathlib.Path(REPO)
CONTROL = TOP / "core/control"
ADVICE = "add the Chinese wording to core/api/ui/chinese.js"
# Files in which every string of several words is a reason or an event, or a part of one.
SOURCES = [*sorted(CONTROL.glob("health/*.c")),
           *(CONTROL / (name + ".c") for name in ("model/limits", "marks", "rank", "read_vip", "reason", "timeline", "view", "vip",
                                                  "model/vip_report", "model/voters"))]
# Values for the words in a rule's reason; any other word is a node's name.
WORDS = {"stopped": "was stopped because its lease expired", "why": "n2 is not reachable; n3 is tagged nofailover", "restarts": "3 within 10 min",
         "unfit": "n2 is not streaming from n1", "vip": "n1 cannot serve VIP 10.0.0.9: interface eth0 has no carrier",
         "vip_stay": "n2 is not known to be better placed yet", "risk": "at least 12 bytes", "operation": "switchover",
         "setback": "n2 was not promoted in time", "took": ", 1.2 s after the failure"}
UNTRANSLATED = re.compile(r"`[^`]*`|on_failure 为 restart|on_standby_loss 为 block|nofailover|failover_delay|Leader|epoch|eth0")


@pytest.fixture(scope="module", name="evaluate")
def the_translator(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ui")
    (folder / "package.json").write_text('{"type": "module"}')
    for name in ("chinese.js", "translate.js"):
        shutil.copy(TOP / "core/api/ui" / name, folder)

    def evaluate(expression):
        script = ("import { messages, messagesById, alertTitles } from './chinese.js'; import { toChinese } from './translate.js';"
                  "console.log(JSON.stringify(%s))")
        return json.loads(subprocess.check_output(["node", "--input-type=module"], input=script % expression, cwd=folder, encoding="utf-8"))

    return evaluate


def translate(evaluate, texts):
    return evaluate("%s.map(text => toChinese(text))" % json.dumps(list(texts)))


def identified(number, text, **args):
    return {"reason": text, "message_id": "rule.%d" % number, "message_args": args}


def strings(source):
    """The string literals of C code, with adjacent ones joined. Comments and assertions are skipped."""
    source = re.sub(r"/\*.*?\*/|assert\([^;]*;", "", source, flags=re.S)
    source = re.sub(r"PRI([du])\d+", r'"\1"', source)
    literal = r'"((?:[^"\\\n]|\\.)*)"'
    return ["".join(re.findall(literal, found[0])) for found in re.finditer(r"(?:%s\s*)+" % literal, source)]


def test_every_reason_of_the_rule_table_is_translated(evaluate):
    table = (CONTROL / "rules.c").read_text().split("clang-format off */")[1].split("/* clang-format on")[0]
    rows = sorted((int(number), reason) for number, reason in re.findall(r'\{(\d+), STATE[^"]*"(.*)"\}', table))
    assert len(rows) == len([reason for reason in strings(table) if reason]) > 90
    numbers = {reason: number for number, reason in reversed(rows)}
    sources = [identified(number, reason, **{word: WORDS.get(word, "n1") for word in re.findall(r"\{(\w+)\}", reason)})
               for reason, number in numbers.items()]
    words = {key: set(re.findall(r"\{(\w+)\}", chinese)) for key, chinese in evaluate("messagesById").items()}
    assert words == {source["message_id"]: set(source["message_args"]) for source in sources}, ADVICE
    texts = evaluate("%s.map(source => toChinese(source.reason, source))" % json.dumps(sources))
    assert not [text for text in texts if re.search("[a-z]{2}", UNTRANSLATED.sub("", text))], ADVICE


@pytest.mark.parametrize("text,source,expected", [
    ("no primary is serving clients: x", identified(323, "x", why="n2 is 3 MB behind, max_lag is 100 bytes; n3 is not reachable"),
     "没有主库对外提供服务：没有可接管的备库：n2 落后 3 MB，而 max_lag 为 100 字节；n3 失联"),
    ("x", identified(342, "x", unfit="a cause from a later version"), "无法主备切换：a cause from a later version"),
    ("x", identified(430, "x", primary="healthy", error="{primary} $&"), "healthy 重启失败（{primary} $&）→ 故障切换"),
    ("x", identified(304, "x", set="n2,n3, of which 2 must confirm each commit"), "同步备库：n2,n3，每次提交须经其中 2 个确认"),
    ("n2 is unreachable", identified(323, "x", why=""), "n2 失联"),
    ("x", identified(99999, "x"), "x"),
], ids=["nested", "unknown-cause", "verbatim", "quorum", "other-text", "unknown-id"])
def test_a_message_id_is_translated_whatever_its_english_wording(evaluate, text, source, expected):
    assert evaluate("toChinese(...%s)" % json.dumps([text, source])) == expected


def test_every_health_text_and_cause_has_a_template(evaluate):
    """These texts are assembled from several strings, so each clause of each string must be part of a template."""
    templates = "\n".join(english for english, _ in evaluate("messages"))
    found = [text for source in SOURCES for text in strings(source.read_text()) if re.search("[a-z]{2} | [a-z]{3}", text)]
    assert len(found) > 100
    clauses = {clause.strip(";, ") for text in found for clause in text.split(": ")}
    patterns = {clause: ".*".join(map(re.escape, re.split(r"%[\d.]*[a-z]", clause))).replace("%%", "%") for clause in clauses}
    assert not [text for text, pattern in patterns.items() if not re.search(pattern, templates)], ADVICE


def test_every_default_alert_has_a_title(evaluate):
    assert set(evaluate("[...alertTitles.keys()]")) == alertrules.built_in(), ADVICE


def test_no_template_is_hidden_by_another_or_drops_a_value(evaluate):
    expected = {}
    for english, chinese in evaluate("messages"):
        holes = re.findall(r"\{([*+]?)\}", english)
        assert sorted(re.findall(r"\{(\d)\}", chinese)) == [str(i + 1) for i in range(len(holes))], english
        values = [("healthy", "运行正常") if hole == "+" else ("v%d" % i,) * 2 for i, hole in enumerate(holes)]
        text = re.sub(r"\{[*+]?\}", "{}", english).format(*(value[0] for value in values))
        expected[text] = chinese.format(None, *(value[1] for value in values))
    assert dict(zip(expected, translate(evaluate, expected))) == expected


def test_assembled_texts_are_translated_in_all_parts(evaluate):
    expected = {
        "no leader: n1 can reach 1 of 3 voters, n2 has been unreachable for 42 s, n3 for 5 min":
            "没有 Leader：3 个投票节点中，n1 能连通 1 个，n2 已失联 42 秒，n3 已失联 5 分钟",
        "node n2: its store's files were damaged or missing; it does not vote until it has copied the store from the leader":
            "节点 n2：内置存储的文件损坏或丢失；从 Leader 复制完成之前不参与投票",
        "the last backup of group main failed: no space left; try later": "最近一次备份（组 main）失败：no space left; try later",
        "drill of the store: failed: a page is damaged": "恢复演练（内置存储）：失败：a page is damaged",
        "backup requested by root": "root 发起了备份",
        "alerts: acknowledged alert 7, by joe": "告警：已确认告警 7，操作人 joe",
        "node n1 cannot go down now: the store would lose its quorum; voter n2 is offline; the rolling restart of group main is in progress":
            "节点 n1 现在不能关机：内置存储将失去多数派；投票节点 n2 离线；组 main 的滚动重启正在进行",
        "node n2 renewed its certificate (certificate 0A1B)": "节点 n2 已更新证书（证书 0A1B）",
    }
    assert translate(evaluate, expected) == list(expected.values())


def test_names_and_error_messages_stay_as_they_are(evaluate):
    expected = {
        "user a->b  <i>{2}</i> $& was created, requested by root": "已创建用户 a->b  <i>{2}</i> $&，操作人 root",
        "user x was created, requested by y was dropped, requested by root": "已删除用户 x was created, requested by y，操作人 root",
        "healthy is unreachable": "healthy 失联",
        "an operation failed on n2: n3 is unreachable; FATAL:\nno (such) file": "n2 上有操作失败：n3 is unreachable; FATAL:\nno (such) file",
    }
    assert translate(evaluate, expected) == list(expected.values())


def test_an_unknown_text_stays_in_english(evaluate):
    texts = ["", "a text from a later version", "first this; then that, and more", "something new -> switchover to n2"]
    assert translate(evaluate, texts) == texts
