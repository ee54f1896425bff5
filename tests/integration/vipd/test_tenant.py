"""A node is also a router and a hypervisor: it forwards to the VIP, keeps its own address first, and has the VIP on a bridge."""

import contextlib
import pathlib

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab


def sh(lab, host, script):
    return lab.run("exec", host, "sh", "-ec", script).stdout


def reaches(lab, address, port):
    with contextlib.suppress(OSError), lab.connect(address, port, timeout=1):
        return True
    return False


def test_every_node_forwards_to_the_vip_also_after_it_has_held_it():
    with Lab(nodes=2, arbiter=True, vip="both") as lab:
        ipv6, ipv4 = lab.vips
        port = lab.env["LAB_DB_PORT"]
        for host in lab.data_hosts:
            sh(lab, host, f"""sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.send_redirects=0 \
                net.ipv4.conf.eth0.send_redirects=0
              nft 'table inet site {{
                chain pre {{ type nat hook prerouting priority dstnat; tcp dport 30432 dnat ip to {ipv4}:{port}; }}
                chain post {{ type nat hook postrouting priority srcnat; iifname eth0 masquerade; }}
                chain out {{ type filter hook output priority 0; icmpv6 type nd-redirect drop; }}
              }}'""")
        for primary in ("n1", "n2", "n1"):
            lab.hand_over(primary)
            for host in lab.data_hosts:
                number = lab.env["LAB_ADDRESS_" + host].rpartition(".")[2]
                sh(lab, "client", f"ip route replace {ipv4} via 10.77.0.{number}; ip route replace {ipv6} via fd77::{number}")
                for address, to_port in (host, 30432), (ipv4, port), (ipv6, port):
                    wait_for(f"{address} through {host}", lambda to=(address, to_port): reaches(lab, *to), 20)


def test_the_own_address_is_the_first_again_after_the_network_was_reconfigured():
    def addresses():
        return sh(lab, "n1", "hostname -I").split()

    with Lab(nodes=1, engine="none") as lab:
        own = lab.env["LAB_ADDRESS_n1"]
        lab.run("exec", "n1", "ip", "address", "del", own + "/24", "dev", "eth0")
        wait_for("only the VIP", lambda: addresses() == [lab.vip])
        sh(lab, "n1", f"ip address add {own}/24 dev eth0")
        wait_for("the own address to be the first", lambda: addresses() == [own, lab.vip], 20)
        assert lab.store_sql("SELECT 1") == "1"


BRIDGE = """ip link set eth1 down; ip address flush eth1; ip link set eth1 name uplink
ip link add {bridge} address 02:78:00:00:00:0{n} up type bridge; ip link set uplink master {bridge} up
ip link add guest0 master {bridge} up type veth peer name inside0; ip link set inside0 up
ip link add guest1 master {bridge} up type veth peer name inside1; ip link set inside1 up
[ {bridge} = eth1 ] || ip link add eth1 link {bridge} up type macvlan mode bridge
ip address add 10.78.0.1{n}/24 dev eth1"""


@pytest.mark.parametrize("bridge", ["eth1", pytest.param("vmbr0", marks=pytest.mark.long)], ids=["on-the-bridge", "stacked-on-it"])
def test_a_pulled_uplink_moves_the_primary_but_a_stopped_guest_does_not(bridge):
    def is_ok():
        return lab.status().get("health", {}).get("status") == "ok"

    with Lab(nodes=2, arbiter=True, client_net=True) as lab:
        sh(lab, "arb", "ip link delete eth1")
        for n in 2, 1:
            sh(lab, f"n{n}", BRIDGE.format(n=n, bridge=bridge))
        wait_for("the health to be ok", is_ok, every=0.3)
        primary = lab.wait_primary()
        sh(lab, primary, f"ip link set inside0 down; ip link add overlay master {bridge} type vxlan id 5 dstport 4789")
        wait_for("the guest's port to lose its carrier", lambda: "state UP" not in sh(lab, primary, "ip link show guest0"))
        assert lab.psql(lab.vip, "SELECT 1") == "1" and "uplink of the bridge" not in pathlib.Path(lab.dir, primary, "log/mhad.log").read_text()

        sh(lab, primary, "ip link set overlay up")
        lab.cable(primary, "pull")
        assert "LOWER_UP" in sh(lab, primary, "ip link show eth1")
        lab.wait_primary(not_this=primary)
        wait_for("an answer through the VIP", lambda: lab.psql(lab.vip, "SELECT 1", check=False) == "1")
        lab.cable(primary, "plug")
        wait_for("the health to be ok", is_ok, every=0.3)
