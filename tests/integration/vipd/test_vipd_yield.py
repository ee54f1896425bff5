"""Two mha-vipd hold one VIP, as after a pause that stopped a clock. Their announcements say which of them is the successor."""

import select
import socket
import struct

import pytest

from vipd_net import ERR_TIMEOUT, HELD, NEEDS_VIPD, STATUS, VIP, VIP6, connect, listen, wait_for

pytestmark = [*NEEDS_VIPD, pytest.mark.parametrize("vip", [VIP, VIP6])]

TAG, YIELDED = 77, 1024
ETH_P_ARP, ETH_P_IPV6 = 0x0806, 0x86DD


def lease(control, vip, value, tag=TAG, ms=25000, term_ms=None):
    return control.lease(ms=ms, addrs=(vip,), epoch=value, text=struct.pack("=QQq", tag, value, term_ms or ms))


def is_held(control):
    return control.call(STATUS)["flags"] & HELD


def start(net):
    for host in net.a, net.b:
        host.start_vipd()
    return net.a.control(), net.b.control()


def neighbour(net, vip):
    return net.c.ip("neighbour", "show", vip)


def test_the_predecessor_yields_and_needs_a_new_request(net, vip):
    old, new = start(net)
    assert lease(old, vip, 1)["rc"] == 0
    with listen(net.a), listen(net.b) as listener, connect(net.c, vip) as kept:
        assert lease(new, vip, 2)["rc"] == 0
        assert old.wait_event("a successor")["flags"] & YIELDED
        assert not is_held(old) and is_held(new) and vip + "/" not in net.a.ip("address")
        wait_for(lambda: net.b.mac in neighbour(net, vip), "the client to know the successor")
        with connect(net.c, vip), listener.accept()[0]:
            pass
        assert "claims" not in net.b.log() and not select.select([kept], [], [], 0)[0]
        assert lease(old, vip, 1, ms=20000, term_ms=30000)["rc"] == ERR_TIMEOUT


def test_a_predecessor_that_missed_the_announcements_does_not_take_the_clients_back(net, vip):
    old, new = start(net)
    assert lease(old, vip, 1)["rc"] == 0
    net.a.nft("table netdev deaf { chain in { type filter hook ingress device eth0 priority 0; policy drop; }; }")
    assert lease(new, vip, 2)["rc"] == 0
    net.a.nft("delete table netdev deaf")
    old.wait_event("a successor")
    assert is_held(new)


def test_the_answers_to_the_successors_probes_mislead_no_client(net, vip):
    """A resumed guest's kernel answers before its mha-vipd has yielded."""
    net.b.start_vipd()
    new = net.b.control()
    assert lease(new, vip, 2)["rc"] == 0
    packed = socket.inet_pton(socket.AF_INET6 if vip == VIP6 else socket.AF_INET, vip)
    with net.c.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        wire.bind(("eth0", ETH_P_IPV6 if vip == VIP6 else ETH_P_ARP))
        net.a.ip("address", "add", vip, "dev", "eth0", *["nodad"] * (vip == VIP6))
        assert new.wait_event("announced again")["mac"] == net.a.mac
        senders = set()
        while select.select([wire], [], [], 0)[0]:
            frame = wire.recv(2048)
            if packed in frame:
                senders.add(frame[6:12].hex(":"))
    assert senders == {net.b.mac}


def test_a_stranger_makes_nobody_yield(net, vip):
    own, stranger = start(net)
    assert lease(own, vip, 1)["rc"] == lease(stranger, vip, 2, tag=TAG + 1)["rc"] == 0
    for control in own, stranger:
        control.wait_event("announced again")
    assert is_held(own) and is_held(stranger)


def test_a_successor_ends_the_local_connections_of_an_expired_lease(net, vip):
    old, new = start(net)
    assert lease(old, vip, 1)["rc"] == 0
    wait_for(lambda: f"local {vip} " in net.a.ip("route", "show", "table", "all"), "the local route, which IPv6 adds after the address")
    with listen(net.a), connect(net.a, vip) as local:
        assert lease(old, vip, 1, ms=1000)["rc"] == 0
        wait_for(lambda: not is_held(old), "the lease to expire")
        assert not select.select([local], [], [], 0)[0]
        assert lease(new, vip, 2)["rc"] == 0
        with pytest.raises(ConnectionError):
            local.recv(1)
