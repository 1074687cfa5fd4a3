//! The operator interface of henged for an application: the `henge` command, the status page,
//! `/metrics`, `/healthz` and `/readyz`. Needs the feature `admin`.

use crate::{c_text, explained, Config, Error, Node, CONFIG_WORDS, OK, REASON_BYTES};
use std::ffi::{CStr, CString};
use std::os::raw::{c_char, c_void};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::{ptr, sync::Arc};

const REFUSED: u32 = 10;

type RawSimple = unsafe extern "C" fn(*const Callbacks, *mut u8, usize) -> u32;
type RawWithArgument = unsafe extern "C" fn(*const Callbacks, *mut c_void, *mut u8, usize) -> u32;
type RawAdd = unsafe extern "C" fn(*mut c_void, *const c_char, *const c_char, *const *const c_char, f64);

#[repr(C)]
struct RawOptions {
    size_bytes: usize,
    control: *const c_char,
    http: *const c_char,
    remote: *const c_char,
    topology: *mut c_void,
    log: *const c_void,
    context: *const c_void,
    metrics: Option<RawWithArgument>,
    ready: Option<RawSimple>,
    leave: Option<RawSimple>,
    drain: Option<RawSimple>,
    activate: Option<RawSimple>,
    reload: Option<RawWithArgument>,
}

#[link(name = "henge-admin")]
extern "C" {
    fn henge_admin_open(node: *mut c_void, config: *const u64, options: *const c_void, admin: *mut *mut c_void, reason: *mut c_char, bytes: usize) -> u32;
    fn henge_admin_close(admin: *mut c_void);
    fn henge_admin_control(admin: *const c_void) -> *const c_char;
    fn henge_admin_url(admin: *const c_void) -> *const c_char;
    fn henge_admin_counter(metrics: *mut c_void, name: *const c_char, help: *const c_char, labels: *const *const c_char, value: f64);
    fn henge_admin_gauge(metrics: *mut c_void, name: *const c_char, help: *const c_char, labels: *const *const c_char, value: f64);
}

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
pub struct Metrics(*mut c_void);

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
/// `reason` has space for `bytes`, which is at least 1.
unsafe fn report(run: impl FnOnce() -> Option<Outcome>, reason: *mut u8, bytes: usize) -> u32 {
    let failure = catch_unwind(AssertUnwindSafe(|| run().and_then(Result::err).map(|error| error.to_string())));
    match failure.unwrap_or_else(|_| Some("the callback panicked".into())) {
        None => OK,
        Some(text) => {
            let length = text.len().min(bytes - 1);
            ptr::copy_nonoverlapping(text.as_ptr(), reason, length);
            *reason.add(length) = 0;
            REFUSED
        }
    }
}

macro_rules! simple_callback {
    ($callbacks:expr, $name:ident) => {{
        unsafe extern "C" fn call(callbacks: *const Callbacks, reason: *mut u8, bytes: usize) -> u32 {
            report(|| (*callbacks).$name.as_ref().map(|callback| callback()), reason, bytes)
        }
        $callbacks.$name.as_ref().map(|_| call as RawSimple)
    }};
}

unsafe extern "C" fn call_metrics(callbacks: *const Callbacks, out: *mut c_void, reason: *mut u8, bytes: usize) -> u32 {
    report(|| (*callbacks).metrics.as_ref().map(|callback| callback(&mut Metrics(out))), reason, bytes)
}

/// `out` is as large as the config that was passed to `henge_admin_open`.
unsafe extern "C" fn call_reload(callbacks: *const Callbacks, out: *mut c_void, reason: *mut u8, bytes: usize) -> u32 {
    let store = |config: Config| ptr::copy_nonoverlapping(config.0.as_ptr(), out.cast(), CONFIG_WORDS);
    report(|| (*callbacks).reload.as_ref().map(|callback| callback().map(store)), reason, bytes)
}

/// Serves a node until it is dropped, which waits for running callbacks. It is not `Send`, so that
/// a callback cannot drop it.
pub struct Admin {
    raw: *mut c_void,
    _callbacks: Arc<Callbacks>,
    _node: Arc<Node>,
}

impl Admin {
    /// Starts serving a node that was opened with `config`. Opens nothing unless the options or the
    /// environment configure it.
    pub fn open(node: &Arc<Node>, config: &Config, options: AdminOptions) -> Result<Self, Error> {
        let convert = |text: Option<String>| text.map(|text| c_text(&text)).transpose();
        let pointer = |text: &Option<CString>| text.as_ref().map_or(ptr::null(), |text| text.as_ptr());
        let (control, http, remote) = (convert(options.control)?, convert(options.http)?, convert(options.remote)?);
        let callbacks = Arc::new(options.callbacks);
        let raw_options = RawOptions {
            size_bytes: std::mem::size_of::<RawOptions>(),
            control: pointer(&control),
            http: pointer(&http),
            remote: pointer(&remote),
            topology: ptr::null_mut(),
            log: ptr::null(),
            context: Arc::as_ptr(&callbacks).cast(),
            metrics: callbacks.metrics.as_ref().map(|_| call_metrics as RawWithArgument),
            ready: simple_callback!(callbacks, ready),
            leave: simple_callback!(callbacks, leave),
            drain: simple_callback!(callbacks, drain),
            activate: simple_callback!(callbacks, activate),
            reload: callbacks.reload.as_ref().map(|_| call_reload as RawWithArgument),
        };
        let raw_options = ptr::addr_of!(raw_options).cast();
        let mut raw = ptr::null_mut();
        // SAFETY: the Admin keeps the node and the callbacks alive, even if it is leaked.
        explained(|reason| unsafe { henge_admin_open(node.0, config.0.as_ptr(), raw_options, &mut raw, reason, REASON_BYTES) }, OK)?;
        Ok(Admin { raw, _callbacks: callbacks, _node: node.clone() })
    }

    /// The path of the control socket, if there is one.
    pub fn control(&self) -> Option<&str> {
        self.text(henge_admin_control)
    }

    /// The URL of the status page, if there is one.
    pub fn url(&self) -> Option<&str> {
        self.text(henge_admin_url)
    }

    fn text(&self, get: unsafe extern "C" fn(*const c_void) -> *const c_char) -> Option<&str> {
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
