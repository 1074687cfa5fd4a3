"""A private network for one test: hosts in network namespaces, connected by a bridge."""
import os
import subprocess
import sys
from collections.abc import Iterable

from tests.harness.skipping import require_programs, skip

BRIDGE_PROBE = ("ip link add switch type bridge && ip link add left type veth && "
                "nft add table bridge probe")


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


def require_namespaces(probe: str = BRIDGE_PROBE) -> None:
    """Skips the test unless the shell command `probe` succeeds in new namespaces."""
    os.environ["PATH"] += ":/usr/sbin"
    require_programs("unshare", "ip")
    if subprocess.run(isolated("sh", "-c", probe)).returncode != 0:
        skip("root and namespaces" if probe == "true" else "root, namespaces, nftables and bridges")


def isolated(*command: str) -> list[str]:
    """Wraps a command so that it gets a network, a host name, mounts and a process tree that all
    end with it."""
    return ["unshare", "--net", "--uts", "--mount", "--pid", "--fork", "--kill-child",
            "--mount-proc", *command]


def enter_namespaces(probe: str = "true") -> None:
    """Restarts this script in isolation, where the call returns with loopback as the only network.
    Everything before the call therefore runs twice."""
    if os.getpid() != 1:
        require_namespaces(probe)
        os.execvp("unshare", isolated(sys.executable, *sys.argv))
    shell("ip link set lo up")


def enter_bridged_network() -> None:
    enter_namespaces(BRIDGE_PROBE)
    create_bridge()


def create_bridge() -> None:
    """Also changes to a private /run, which holds the namespaces and the test's files."""
    shell("""set -e; mount -t tmpfs none /run; ip link add switch type bridge
        ip address add 10.0.0.254/24 dev switch; ip link set switch up""")
    os.chdir("/run")


def create_host(name: str, address: str) -> None:
    """Creates the namespace `name`. Its interface is "wire", and its bridge port is `name`."""
    shell(f"""set -e; n={name}; ip netns add $n
        ip link add $n type veth peer name wire netns $n; ip link set $n master switch up
        ip -n $n address add {address}/24 dev wire
        ip -n $n link set wire up; ip -n $n link set lo up""")


def pin_neighbors(name: str, number: int, hosts: int) -> None:
    """Gives the host at 10.0.0.`number` permanent ARP entries for 10.0.0.1 to 10.0.0.`hosts`. All
    namespaces share one ARP cache of 1,024 entries, against which permanent ones do not count."""
    commands = [f"link set wire address 02:00:00:00:00:{number:02x}"]
    commands += [f"neighbor replace 10.0.0.{peer} lladdr 02:00:00:00:00:{peer:02x} dev wire"
                 for peer in range(1, hosts + 1)]
    subprocess.run(["ip", "-n", name, "-batch", "-"], input="\n".join(commands), text=True,
                   check=True)


def drop(*matches: str) -> None:
    """Drops matching packets between hosts. The test itself still reaches every host."""
    rules = "".join(f"{match} drop\n" for match in matches)
    subprocess.run(["nft", "-f", "-"], check=True, text=True, input=f"""table bridge split {{
        chain forward {{
            type filter hook forward priority 0
            {rules}
        }}
    }}
    """)


def partition(side: Iterable[str]) -> None:
    """Drops the traffic between the hosts with these names and the others."""
    ports = "{ %s }" % ", ".join(f'"{name}"' for name in side)
    drop(f"iifname {ports} oifname != {ports}", f"oifname {ports} iifname != {ports}")


def heal() -> None:
    shell("nft delete table bridge split")
