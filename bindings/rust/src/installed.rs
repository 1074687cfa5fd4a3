//! Rings that the application defines (`henge/installed_ring.h`).

use crate::sys::*;
use crate::{c_text, explained, Error, Member, Node, RingState, Section, OK, REASON_BYTES};
use std::{ffi::CString, mem, slice};

/// A member of an installed ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RingMember {
    /// It owns its keys even if no member of this name has joined.
    pub name: String,
    /// It has `vnodes * weight` points.
    pub weight: u16,
    /// Its virtual nodes at weight 1.
    pub vnodes: u16,
    /// A key's owners are in different zones where possible.
    pub zone: String,
    /// The region of that zone.
    pub region: String,
    /// For the setting `ring.roles`.
    pub role: String,
    /// Whether it is in the current ring, the next one or both.
    pub ring_state: RingState,
    /// Selects its tokens. [`Member::ring_member`] returns those of a running member.
    pub choices: Vec<u8>,
}

impl RingMember {
    /// An active member with weight 1, 100 virtual nodes and no zone.
    pub fn new(name: &str) -> Self {
        RingMember {
            name: name.into(),
            weight: 1,
            vnodes: 100,
            zone: String::new(),
            region: String::new(),
            role: String::new(),
            ring_state: RingState::Active,
            choices: Vec::new(),
        }
    }

    fn texts(&self) -> Result<[CString; 4], Error> {
        Ok([c_text(&self.name)?, c_text(&self.zone)?, c_text(&self.region)?, c_text(&self.role)?])
    }

    fn raw(&self, [name, zone, region, role]: &[CString; 4]) -> henge_ring_member {
        henge_ring_member {
            size_bytes: mem::size_of::<henge_ring_member>(),
            name: name.as_ptr(),
            zone: zone.as_ptr(),
            region: region.as_ptr(),
            role: role.as_ptr(),
            vnodes: self.vnodes,
            weight: self.weight,
            ring_state: self.ring_state as u32,
            choices: self.choices.as_ptr(),
            choices_bytes: self.choices.len(),
        }
    }
}

impl Member<'_> {
    /// The placement that the member advertises. Installing that of all members moves no keys.
    pub fn ring_member(&self) -> RingMember {
        RingMember {
            name: self.name().into(),
            weight: self.0.weight as u16,
            vnodes: self.0.vnodes as u16,
            zone: self.zone().into(),
            // SAFETY: it is a string of the view.
            region: unsafe { self.text(self.0.region) }.into(),
            role: self.role().into(),
            ring_state: self.ring_state(),
            choices: match self.0.choices_bytes as usize {
                0 => Vec::new(),
                // SAFETY: the view has that many bytes.
                bytes => unsafe { slice::from_raw_parts(self.0.choices, bytes) }.to_vec(),
            },
        }
    }
}

impl Node {
    /// Installs a ring for the whole cluster. Returns `false` if a higher version is already
    /// installed. Without members, all nodes return to the ring that is derived from membership.
    pub fn install_ring(&self, version: u64, members: &[RingMember]) -> Result<bool, Error> {
        let texts = members.iter().map(RingMember::texts).collect::<Result<Vec<_>, _>>()?;
        let raw: Vec<_> = members.iter().zip(&texts).map(|(member, own)| member.raw(own)).collect();
        let mut status = OK;
        let install = |reason| {
            // SAFETY: the node is open, and `members` and `texts` outlive the call.
            status = unsafe {
                henge_node_install_ring(
                    self.0,
                    version,
                    raw.as_ptr(),
                    raw.len(),
                    reason,
                    REASON_BYTES,
                )
            };
            status
        };
        explained(install, HENGE_STALE).map(|()| status == OK)
    }
}

impl Section<'_> {
    /// The version of the installed ring, or 0 if the ring is derived from the members.
    pub fn installed_version(&self) -> u64 {
        // SAFETY: the section is open.
        unsafe { henge_view_installed_version(self.view) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Preset};
    use std::{panic, ptr};

    #[test]
    fn a_lookup_of_a_key_panics_if_the_application_hashes_them() -> Result<(), Error> {
        let mut config = Config::new(Preset::Local);
        config.set("name", "a")?.set("bind", "127.0.0.1:0")?.set("insecure", "yes")?;
        let node = Node::open(&config, 0)?;
        let member = RingMember::new("a");
        let texts = member.texts()?;
        let raw = member.raw(&texts);
        let spec = henge_ring_spec {
            size_bytes: mem::size_of::<henge_ring_spec>(),
            members: &raw,
            members_count: 1,
            has_own_hash: true,
            ..Default::default()
        };
        // SAFETY: the node is open, and the spec outlives the call.
        assert_eq!(unsafe { henge_node_install_ring_spec(node.0, 1, &spec, ptr::null_mut(), 0) }, OK);
        let mut reader = node.reader()?;
        let view = reader.section();
        assert!(view.has_own_hash() && view.locate_all_hash(7, 1).current().count() == 1);
        let lookups: [&dyn Fn(); 7] = [
            &|| _ = view.owner(b"k"),
            &|| _ = view.owners(b"k", 1),
            &|| _ = view.locate(b"k", 1),
            &|| _ = view.locate_many(&["k"], 1),
            &|| _ = view.locate_all(b"k", 1),
            &|| _ = view.locate_all_many(&["k"], 1),
            &|| _ = view.route_many(&["k"], 1),
        ];
        for lookup in lookups {
            assert!(panic::catch_unwind(panic::AssertUnwindSafe(lookup)).is_err());
        }
        Ok(())
    }
}
