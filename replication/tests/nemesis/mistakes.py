"""Operators' mistakes with disks and settings, as faults like those of faults.py. kv may exit
because of them, and the operator then does what its message says."""
import os
import shutil
import time

from tests.harness.waiting import until

CHECKPOINT_S = 20  # at most, for the coordinator to record that a member has synced an epoch


def exchange(one, other):
    os.rename(one, "moving")
    os.rename(other, one)
    os.rename("moving", other)


def swap_disks(cluster, dice):
    victim = dice.choice(cluster.members)
    victim.may_refuse = "has old records"
    os.mkdir("spare")
    for _ in range(dice.randint(2, 4)):
        victim.kill()
        exchange(victim.name, "spare")
        victim.start()
        time.sleep(dice.uniform(0, 1.5))
    shutil.rmtree("spare")
    yield "without its volume, with it, and so on"


def roll_back(cluster, dice):
    """The writes that `absent` misses are on the victim and one other member, which may fail."""
    victim, absent, *others = dice.sample(cluster.members, len(cluster.members))
    victim.pause()
    shutil.copytree(victim.name, "snapshot")
    victim.resume()
    cluster.settle()
    absent.kill()
    end = time.monotonic() + CHECKPOINT_S
    until(lambda: victim.info().get("epoch", 0) < cluster.epoch + 2 and time.monotonic() < end)
    time.sleep(3)
    is_cold = dice.random() < 0.5
    for member in [victim] + (others if is_cold else others[:1]):
        member.kill()
    shutil.rmtree(victim.name)
    os.rename("snapshot", victim.name)
    victim.may_refuse = "has old records"
    for member in [victim, absent] + others[1:]:
        member.start()
    time.sleep(3)
    yield "in a cold start" if is_cold else "in a running cluster"
    others[0].start()


def new_key_file(cluster, dice):
    with open("key", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        print(f"key = {dice.getrandbits(256):064x}\nring_salt = {dice.getrandbits(128):032x}",
              file=file)
    for member in cluster.members:
        member.kill()
    for member in cluster.members:
        member.may_refuse = "ring_salt differs"
        member.start(HENGE_INSECURE="no", KV_INSECURE_CLIENTS="yes",
                     HENGE_KEY_FILE=os.path.abspath("key"))
    time.sleep(dice.uniform(3, 6))
    for member in cluster.members:
        member.kill()
        member.may_refuse = None
    for member in cluster.members:
        member.start()
    yield "with another salt"


ALL = [swap_disks, roll_back, new_key_file]
