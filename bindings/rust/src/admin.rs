//! The operator interface of henged for an application: the `henge` command, the status page,
//! `/metrics`, `/healthz` and `/readyz`. Needs the feature `admin`.

use crate::callback::{guarded, Place};
use crate::sys::*;
use crate::{c_text, explained, Config, Error, Node, OK, REASON_BYTES};
use std::ffi::{CStr, CString};
use std::os::raw::{c_char, c_void};
use std::{ptr, sync::Arc};

type RawAdd = unsafe extern "C" fn(*mut henge_admin_metrics, *const c_char, *const c_char, *const *const c_char, f64);

#[link(name = "henge-admin")]
extern "C" {}

/// The result of a callback. The operator sees the text of an error.
pub type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;
type Callback<T = ()> = Option<Box<dyn Fn() -> Outcome<T> + Send + Sync>>;
type MetricsCallback = Option<Box<dyn Fn(&mut Metrics) -> Outcome + Send + Sync>>;

#[derive(Default)]
struct Callbacks {
    metrics: MetricsCallback,
    ready: Callback,
    leave: Callback,
    drain: Callback,
    activate: Callback,
    reload: Callback<Config>,
}

/// Collects the application's samples during one scrape. Those of one metric must be consecutive.
pub struct Metrics(*mut henge_admin_metrics);

impl Metrics {
    /// Adds a sample of a counter.
    pub fn counter(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) -> Outcome {
        self.add(henge_admin_counter, name, help, labels, value)
    }

    /// Adds a sample of a gauge.
    pub fn gauge(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) -> Outcome {
        self.add(henge_admin_gauge, name, help, labels, value)
    }

    fn add(&mut self, add: RawAdd, name: &str, help: &str, labels: &[(&str, &str)], value: f64) -> Outcome {
        let words = labels.iter().flat_map(|(name, value)| [c_text(name), c_text(value)]);
        let words = words.collect::<Result<Vec<_>, _>>()?;
        let pointers: Vec<_> = words.iter().map(|word| word.as_ptr()).chain([ptr::null()]).collect();
        // SAFETY: a Metrics exists only during its callback, and the library copies the strings.
        unsafe { add(self.0, c_text(name)?.as_ptr(), c_text(help)?.as_ptr(), pointers.as_ptr(), value) };
        Ok(())
    }
}

/// The settings and callbacks of an [`Admin`]. Callbacks run on other threads, and a panic in one
/// counts as its failure. Without its callback, a command is refused.
#[derive(Default)]
pub struct AdminOptions {
    control: Option<String>,
    http: Option<String>,
    remote: Option<String>,
    callbacks: Callbacks,
}

impl AdminOptions {
    /// The path of the control socket. The default is `HENGE_CONTROL`.
    pub fn control(self, path: &str) -> Self {
        Self { control: Some(path.into()), ..self }
    }
    /// `PORT` on 127.0.0.1, or `ADDRESS:PORT`. The default is `HENGE_HTTP`.
    pub fn http(self, address: &str) -> Self {
        Self { http: Some(address.into()), ..self }
    }
    /// What other members may do: `none`, `read` or `change`. The default is `HENGE_REMOTE`, or `read`.
    pub fn remote(self, access: &str) -> Self {
        Self { remote: Some(access.into()), ..self }
    }
    /// Adds samples to `/metrics`.
    pub fn metrics(mut self, callback: impl Fn(&mut Metrics) -> Outcome + Send + Sync + 'static) -> Self {
        self.callbacks.metrics = Some(Box::new(callback));
        self
    }
    /// Fails `/readyz` by returning an error.
    pub fn ready(mut self, callback: impl Fn() -> Outcome + Send + Sync + 'static) -> Self {
        self.callbacks.ready = Some(Box::new(callback));
        self
    }
    /// Implements `henge leave`.
    pub fn leave(mut self, callback: impl Fn() -> Outcome + Send + Sync + 'static) -> Self {
        self.callbacks.leave = Some(Box::new(callback));
        self
    }
    /// Implements `henge drain`.
    pub fn drain(mut self, callback: impl Fn() -> Outcome + Send + Sync + 'static) -> Self {
        self.callbacks.drain = Some(Box::new(callback));
        self
    }
    /// Implements `henge activate`.
    pub fn activate(mut self, callback: impl Fn() -> Outcome + Send + Sync + 'static) -> Self {
        self.callbacks.activate = Some(Box::new(callback));
        self
    }
    /// Implements `henge reload` by returning all settings.
    pub fn reload(mut self, callback: impl Fn() -> Outcome<Config> + Send + Sync + 'static) -> Self {
        self.callbacks.reload = Some(Box::new(callback));
        self
    }
}

/// # Safety
/// `context` is that of a live `Prepared`, and `reason` has space for `bytes`, which is at least 1.
unsafe fn report(context: *mut c_void, run: impl FnOnce(&Callbacks) -> Option<Outcome>, reason: *mut c_char, bytes: usize) -> u32 {
    let callbacks = &*context.cast::<Callbacks>();
    let failure = guarded(Place::Operator, || run(callbacks).and_then(Result::err).map(|error| error.to_string()));
    match failure.unwrap_or_else(|| Some("the callback panicked".into())) {
        None => OK,
        Some(text) => {
            let length = text.len().min(bytes - 1);
            ptr::copy_nonoverlapping(text.as_ptr().cast(), reason, length);
            *reason.add(length) = 0;
            HENGE_REFUSED
        }
    }
}

macro_rules! simple_callback {
    ($callbacks:expr, $name:ident) => {{
        unsafe extern "C" fn call(context: *mut c_void, reason: *mut c_char, bytes: usize) -> u32 {
            report(context, |all| all.$name.as_ref().map(|callback| callback()), reason, bytes)
        }
        $callbacks.$name.as_ref().map(|_| call as _)
    }};
}

unsafe extern "C" fn call_metrics(context: *mut c_void, out: *mut henge_admin_metrics, reason: *mut c_char, bytes: usize) -> u32 {
    report(context, |all| all.metrics.as_ref().map(|callback| callback(&mut Metrics(out))), reason, bytes)
}

unsafe extern "C" fn call_reload(context: *mut c_void, out: *mut henge_config, reason: *mut c_char, bytes: usize) -> u32 {
    report(context, |all| all.reload.as_ref().map(|callback| callback().map(|config| config.copy_to(out))), reason, bytes)
}

/// Owns what a `struct henge_admin_options` points to.
pub(crate) struct Prepared {
    control: Option<CString>,
    http: Option<CString>,
    remote: Option<CString>,
    callbacks: Arc<Callbacks>,
}

impl Prepared {
    pub(crate) fn new(options: AdminOptions) -> Result<Self, Error> {
        let convert = |text: Option<String>| text.map(|text| c_text(&text)).transpose();
        let (control, http, remote) = (convert(options.control)?, convert(options.http)?, convert(options.remote)?);
        Ok(Prepared { control, http, remote, callbacks: Arc::new(options.callbacks) })
    }

    pub(crate) fn raw(&self) -> henge_admin_options {
        let pointer = |text: &Option<CString>| text.as_ref().map_or(ptr::null(), |text| text.as_ptr());
        let callbacks = &self.callbacks;
        henge_admin_options {
            size_bytes: std::mem::size_of::<henge_admin_options>(),
            control: pointer(&self.control),
            http: pointer(&self.http),
            remote: pointer(&self.remote),
            context: Arc::as_ptr(callbacks) as *mut c_void,
            metrics: callbacks.metrics.as_ref().map(|_| call_metrics as _),
            ready: simple_callback!(callbacks, ready),
            leave: simple_callback!(callbacks, leave),
            drain: simple_callback!(callbacks, drain),
            activate: simple_callback!(callbacks, activate),
            reload: callbacks.reload.as_ref().map(|_| call_reload as _),
            ..Default::default()
        }
    }
}

/// Serves a node until it is dropped, which waits for running callbacks. It is not `Send`, so that
/// a callback cannot drop it.
pub struct Admin {
    raw: *mut henge_admin,
    _options: Prepared,
    _node: Arc<Node>,
}

impl Admin {
    /// Starts serving a node that was opened with `config`. Opens nothing unless the options or the
    /// environment configure it.
    pub fn open(node: &Arc<Node>, config: &Config, options: AdminOptions) -> Result<Self, Error> {
        let options = Prepared::new(options)?;
        let mut raw = ptr::null_mut();
        // SAFETY: the Admin keeps the node and the callbacks alive, even if it is leaked.
        explained(|reason| unsafe { henge_admin_open(node.0, config.raw(), &options.raw(), &mut raw, reason, REASON_BYTES) }, OK)?;
        Ok(Admin { raw, _options: options, _node: node.clone() })
    }

    /// The path of the control socket, if there is one.
    pub fn control(&self) -> Option<&str> {
        self.text(henge_admin_control)
    }

    /// The URL of the status page, if there is one.
    pub fn url(&self) -> Option<&str> {
        self.text(henge_admin_url)
    }

    fn text(&self, get: unsafe extern "C" fn(*const henge_admin) -> *const c_char) -> Option<&str> {
        // SAFETY: the string is constant until the handle is closed, and the handle may be null.
        unsafe { CStr::from_ptr(get(self.raw)) }.to_str().ok().filter(|text| !text.is_empty())
    }
}

impl Drop for Admin {
    fn drop(&mut self) {
        // SAFETY: this is not a callback's thread, and the fields are dropped afterwards.
        unsafe { henge_admin_close(self.raw) }
    }
}
