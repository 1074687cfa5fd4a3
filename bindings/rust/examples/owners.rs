//! Two nodes in this process agree on who owns a key.
use henge::{Config, Error, Node, Preset};

fn main() -> Result<(), Error> {
    let mut config = Config::new(Preset::Local);
    config
        .set("name", "a")?
        .set("bind", "127.0.0.1:0")?
        .set("insecure", "yes")?;
    let first = Node::open(&config, 0)?;
    let seed = first
        .reader()?
        .section()
        .members()
        .next()
        .map(|member| member.address().to_string());
    config
        .set("name", "b")?
        .set("meta", "disk=ssd")?
        .set("join", &seed.unwrap_or_default())?;
    let second = Node::open(&config, 5000)?;
    let mut reader = second.reader()?;
    let view = reader.section();
    for member in view.members() {
        println!(
            "{} at {}, disk {:?}, up: {}",
            member.name(),
            member.address(),
            member.metadata("disk"),
            view.is_up(&member)
        );
    }
    let owners: Vec<_> = view
        .owners(b"cart:9", 3)
        .map(|owner| owner.name())
        .collect();
    println!("cart:9 belongs to {owners:?}");
    assert_eq!(
        owners.first().copied(),
        view.owner(b"cart:9").map(|owner| owner.name())
    );
    let keys = ["cart:9", "user:17"];
    for (key, owner) in keys.iter().zip(view.locate_many(&keys, 3)) {
        println!("send {key} to {:?}", owner.map(|owner| owner.address()));
    }
    Ok(())
}
