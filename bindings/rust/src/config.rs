//! Settings from the environment, and reading settings back.

use crate::sys::{henge_config, henge_config_address, henge_config_load_environment};
use crate::{explained, Config, Error, Preset, OK, REASON_BYTES};
use std::net::SocketAddr;

impl Config {
    /// The LAN preset, with the `HENGE_*` environment variables applied.
    pub fn from_env() -> Result<Self, Error> {
        let mut config = Config::new(Preset::Lan);
        config.load_env()?;
        Ok(config)
    }

    /// Applies every `HENGE_*` environment variable that names a setting. No other thread may be
    /// changing the environment.
    pub fn load_env(&mut self) -> Result<&mut Self, Error> {
        let raw = self.0.as_mut_ptr().cast();
        // SAFETY: the config is initialized.
        explained(
            |reason| unsafe { henge_config_load_environment(raw, reason, REASON_BYTES) },
            OK,
        )?;
        Ok(self)
    }

    /// The IP address of the setting `bind` with this port, for listening next to henge.
    pub fn address(&self, port: u16) -> Result<SocketAddr, Error> {
        let mut address = Default::default();
        // SAFETY: the config is initialized.
        explained(|_| unsafe { henge_config_address(self.raw(), port, &mut address) }, OK)
            .map_err(|_| Error("the setting `bind` is malformed or cannot be resolved".into()))?;
        Ok(address.to_socket_address())
    }

    /// A copy with at least one thread. Without any, a node would be tied to the one that opens it.
    pub(crate) fn with_threads(&self) -> Config {
        let mut copy = Config(self.0.clone());
        // SAFETY: the memory holds an initialized config.
        let raw = unsafe { &mut *copy.0.as_mut_ptr().cast::<henge_config>() };
        raw.threads = raw.threads.max(1);
        copy
    }

    pub(crate) fn raw(&self) -> *const henge_config {
        self.0.as_ptr().cast()
    }

    /// # Safety
    /// `out` is writable, and at least as large as its `size_bytes`.
    #[cfg(feature = "admin")]
    pub(crate) unsafe fn copy_to(&self, out: *mut henge_config) {
        let size_bytes = (*out).size_bytes;
        let copied = size_bytes.min(std::mem::size_of_val(&*self.0));
        std::ptr::copy_nonoverlapping(self.raw().cast::<u8>(), out.cast(), copied);
        (*out).size_bytes = size_bytes;
    }
}
