"""Two nodes in this process agree on who owns a key."""
import henge

with henge.Node(name="a", bind="127.0.0.1:0", insecure=True, preset="local", join_timeout=0) as first:
    seed = first.members()[0].address
    with henge.Node(name="b", bind="127.0.0.1:0", insecure=True, preset="local", join=seed, zone="z", meta="disk=ssd") as second:
        for member in second.members():
            print(f"{member.name} {member.status} {member.zone} {member.metadata}")
        print("cart:9 belongs to", [owner.name for owner in second.owners("cart:9", 3)])
        print("send cart:9 and user:17 to", second.locate_many(["cart:9", "user:17"], 3))
