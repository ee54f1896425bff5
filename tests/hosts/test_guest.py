"""One node is a virtual machine in qemu. With -rP, the first test prints how long a resumed guest still acted as the primary."""

import contextlib
import shutil
import statistics
import tempfile
import threading
import time

import pytest

from lab import Lab, wait_for
from labguest import Guest
from transactions import Session, connect, hold, hold_on_store

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(1500),
              pytest.mark.skipif(not shutil.which("qemu-system-x86_64"), reason="needs qemu: contrib/setup qemu")]
PAUSES = 10
SLOW_S = 300  # an emulated guest is rewound within this time

# The guest's card leads to a switch in a namespace of the guest, which tags the packets and has two ports for the bond.
STACK = """ip netns add switch; ip address flush eth0; ip link set eth0 netns switch
ip link add bond1 type bond mode active-backup miimon 100
ip -n switch link add trunk up type bridge
for n in 1 2; do
  ip link add card$n master bond1 type veth peer name port$n netns switch
  ip -n switch link set port$n master trunk up
done
ip -n switch link add access up type bridge; ip -n switch link add tagged link trunk master access up type vlan id 77
ip -n switch link set eth0 address 02:77:00:00:fe:fe master access up
ip link set bond1 up; ip link add eth0 address 02:77:00:00:00:0c up type bridge; ip link add bond1.77 link bond1 master eth0 up type vlan id 77
ip link add guest0 master eth0 up type veth peer name inside0; ip link set inside0 up
ip address add 10.77.0.12/24 dev eth0"""


@contextlib.contextmanager
def guest_lab(*options, prepare="true", **lab_options):
    directory = tempfile.mkdtemp(prefix="mha-lab-", dir="/tmp")  # the guest has its own /dev/shm
    with Lab(directory, nodes=2, arbiter=True, **lab_options) as lab, Guest(lab, "n2", *options) as guest:
        guest.run(prepare)
        guest.start_mhad()
        yield lab, guest


def promote_guest(lab):
    lab.wait_redundant(SLOW_S)
    lab.hand_over("n2", via="n1")
    lab.wait_redundant(SLOW_S)


def pause(lab, guest):
    lab.away.add("n2")
    guest.pause()


def seconds_until_logged(guest, counts):
    """From now until each text is in the log more often than `counts` says."""
    began, seconds = time.monotonic(), []
    for text, count in counts.items():
        wait_for(f'"{text}" in the log', lambda t=text, c=count: guest.log().count(t) > c, every=0.002)
        seconds.append(time.monotonic() - began)
    return seconds


def test_ten_pauses_cost_the_successor_no_session():
    windows = []
    with guest_lab(vip="both", prepare="ip address add fd77::12/64 dev eth0 nodad") as (lab, guest):
        for _ in range(PAUSES):
            promote_guest(lab)
            pause(lab, guest)
            lab.wait_primary(not_this="n2")
            wait_for("the successor", lambda: all(lab.psql(vip, "SELECT 1", check=False) for vip in lab.vips))
            wait_for("the store", lambda: lab.store_sql("SELECT 1", check=False))
            with contextlib.ExitStack() as stack:
                sessions = [stack.enter_context(hold(lab, vip)) for vip in lab.vips * 2]
                for vip in lab.vips:
                    connection = connect(lab, vip, to_store=True)
                    connection.autocommit = True
                    sessions.append(stack.enter_context(Session(connection, writes=False)))
                counts = {text: guest.log().count(text) for text in ("a successor (", "suspending the primary")}
                guest.resume()
                lab.away.clear()
                with busy(sessions):
                    windows.append(seconds_until_logged(guest, counts))
                    lab.wait_redundant(SLOW_S)
                assert [session.error for session in sessions if not session.survived()] == []
    for what, seconds in zip(("the fence closed", "the server was suspended"), zip(*windows)):
        print(f"{what} after at most {statistics.median(seconds):.3f} s (median), {max(seconds):.3f} s (longest)")


@contextlib.contextmanager
def busy(sessions):
    """Only a client that sends something would be reset by the former holder."""
    def work():
        while not done.wait(0.02):
            for session in sessions:
                session.survived()

    done = threading.Event()
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def test_a_pause_within_failover_delay_changes_nothing():
    with guest_lab() as (lab, guest):
        lab.shell("n1", "-y", "group", "policy", "main", "failover_delay=60s")
        promote_guest(lab)
        with hold(lab) as session, hold_on_store(lab) as on_store:
            epoch, events = lab.group()["epoch"], lab.shell("n1", "cluster", "events").stdout.count("synchronous replicas: none")
            for seconds in 5, 12, 5:
                pause(lab, guest)
                time.sleep(seconds)
                guest.resume()
                lab.away.clear()
                assert session.survived(), session.error
                lab.wait_redundant(SLOW_S)
            assert on_store.survived(), on_store.error
        assert (lab.group()["epoch"], lab.shell("n1", "cluster", "events").stdout.count("synchronous replicas: none")) == (epoch, events)


def test_a_bridge_on_a_vlan_on_a_bond():
    with guest_lab(prepare=STACK) as (lab, guest):
        promote_guest(lab)
        with hold(lab) as session:
            active = guest.run("cat /sys/class/net/bond1/bonding/active_slave").strip()
            guest.run(f"ip -n switch link set port{active[-1]} down")
            assert session.survived(), session.error
        assert lab.primary() == "n2" and "uplink of the bridge" not in guest.log()
        guest.run("for n in 1 2; do ip -n switch link set port$n down; done")
        wait_for("the guest to notice", lambda: "n2 cannot serve VIP 10.77.0.100: interface eth0 has no carrier" in guest.log())
        assert "LOWER_UP" in guest.run("ip link show eth0")
        guest.run("for n in 1 2; do ip -n switch link set port$n up; done")
        wait_for("the guest to recover", lambda: "n2 can serve VIP 10.77.0.100 again" in guest.log())
        promote_guest(lab)
        assert lab.psql(lab.vip, "SELECT inet_server_addr()") == lab.vip


def test_a_real_watchdog_resets_a_primary_whose_programs_hang():
    prepare = "echo 'watchdog: {mode: required, device: /dev/watchdog}' >>$CONFIG; chown mha /dev/watchdog"
    with guest_lab("-device", "i6300esb", prepare=prepare) as (lab, guest):
        promote_guest(lab)
        lab.hand_over("n1")
        wait_for("the watchdog to be disarmed", lambda: "is disarmed" in guest.log())
        time.sleep(2 * lab.lease_s)
        promote_guest(lab)
        assert guest.log().count("is armed") >= 2 and guest.process.poll() is None
        guest.run("pkill -STOP -x 'mhad|mha-dbd|mha-vipd'")
        lab.away.add("n2")
        wait_for("the reset", lambda: guest.process.poll() is not None, 30)
        lab.wait_primary(not_this="n2")
        wait_for("an answer through the VIP", lambda: lab.psql(lab.vip, "SELECT 1", check=False) == "1")
