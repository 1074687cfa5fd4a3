//! Builds libhenge with CMake from the repository that contains this crate, and links it statically.
//!
//! Links an installed libhenge instead if HENGE_USE_SYSTEM=1, if the C sources are absent, as they
//! are after `cargo vendor`, or with the feature `admin` but not `replica`.
//!
//! Cargo enables the union of the features that all dependents ask for, so `no-replication` yields
//! to every feature that needs what it omits.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

const PREREQUISITES: &str = "Building libhenge requires GCC 16 or Clang 22, CMake 4.4, \
    pkg-config, and the headers of liburing, libsodium, Concurrency Kit and xxHash. On Debian, \
    with the compiler and CMake in place: apt install ninja-build pkgconf liburing-dev \
    libsodium-dev libck-dev libxxhash-dev\n\
    The feature `replica` also requires those of jansson and libcurl: apt install libjansson-dev \
    libcurl4-openssl-dev";

fn main() {
    if let Err(message) = link() {
        eprintln!("{message}");
        std::process::exit(1);
    }
}

fn link() -> Result<(), String> {
    if variable("DOCS_RS").is_some() {
        return Ok(()); // Documentation and lint runs link nothing.
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let has_sources = root.join("include/henge/henge.h").exists();
    let has_admin = has_feature("ADMIN");
    let has_replica = has_feature("REPLICA");
    let packages: &[&str] = match (has_replica, has_admin) {
        (true, _) => &["henge-admin", "henge-stores"],
        (false, true) => &["henge-admin"],
        (false, false) => &["henge"],
    };
    let uses_system = variable("HENGE_USE_SYSTEM").as_deref() == Some("1");
    if has_sources && !uses_system && (has_replica || !has_admin) {
        return link_from_source(&root, packages, has_replica)
            .map_err(|error| format!("{error}\n{PREREQUISITES}"));
    }
    variable("PKG_CONFIG_PATH");
    let flags = run(Command::new("pkg-config").arg("--libs").args(packages)).map_err(|error| {
        format!(
            "{error}\nNo installed lib{0} was found. Install it, or add the directory that \
             contains {0}.pc to PKG_CONFIG_PATH.",
            packages[0]
        )
    })?;
    emit_link_flags(&flags, "dylib");
    Ok(())
}

fn link_from_source(root: &Path, packages: &[&str], has_replica: bool) -> Result<(), String> {
    watch_sources(root)?;
    if has_replica {
        // CMake would silently leave out etcd and Kubernetes.
        run(Command::new("pkg-config").args(["--print-errors", "--exists", "jansson", "libcurl"]))?;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("OUT_DIR is not set")?);
    let build = out.join("build");
    let replication = if has_replica || has_feature("REPLICATION") {
        "ON"
    } else if has_feature("NO_REPLICATION") {
        "OFF"
    } else {
        "AUTO"
    };

    let mut configure = Command::new("cmake");
    configure.arg("-S").arg(root).arg("-B").arg(&build);
    configure.args(["-DHENGE_LIBRARY_ONLY=ON", "-DCMAKE_INSTALL_LIBDIR=lib"]);
    configure.arg(format!("-DHENGE_ADMIN={has_replica}"));
    configure.arg(format!("-DHENGE_NETWORK_STORES={has_replica}"));
    configure.arg(format!("-DHENGE_REPLICATION={replication}"));
    configure.args(profile_options());
    if env::var_os("CMAKE_GENERATOR").is_none()
        && !build.join("CMakeCache.txt").exists()
        && run(Command::new("ninja").arg("--version")).is_ok()
    {
        configure.arg("-GNinja");
    }
    if let Err(error) = run(&mut configure) {
        // The cache would keep a compiler that is too old, even after the user has set CC.
        let _ = fs::remove_dir_all(&build);
        return Err(error);
    }
    let jobs = env::var("NUM_JOBS").unwrap_or_else(|_| "1".into());
    run(Command::new("cmake").arg("--build").arg(&build).args(["--parallel", &jobs]))?;
    let mut install = Command::new("cmake");
    run(install.arg("--install").arg(&build).arg("--prefix").arg(&out).env_remove("DESTDIR"))?;

    // The .pc files name the libraries that the static ones need.
    let mut search = out.join("lib/pkgconfig").into_os_string();
    if let Some(inherited) = variable("PKG_CONFIG_PATH") {
        search.push(format!(":{inherited}"));
    }
    let mut query = Command::new("pkg-config");
    let flags =
        run(query.args(["--static", "--libs"]).args(packages).env("PKG_CONFIG_PATH", search))?;
    if !split_words(&flags).iter().any(|flag| flag == "-luring") {
        println!("cargo:warning=liburing is missing or older than 2.3, so henge will use epoll");
    }
    emit_link_flags(&flags, "static");
    Ok(())
}

/// Optimizes, and generates debug information, only if Cargo's profile does.
fn profile_options() -> [String; 2] {
    let (build_type, optimization) = match env::var("OPT_LEVEL").as_deref() {
        Ok("0") => ("Debug", ""),
        _ => ("RelWithDebInfo", "-O2 -DNDEBUG"),
    };
    let debug = if env::var("DEBUG").as_deref() == Ok("false") { "" } else { "-g" };
    [
        format!("-DCMAKE_BUILD_TYPE={build_type}"),
        format!("-DCMAKE_C_FLAGS_{}={optimization} {debug}", build_type.to_uppercase()),
    ]
}

fn has_feature(name: &str) -> bool {
    env::var_os(format!("CARGO_FEATURE_{name}")).is_some()
}

/// Reruns this script when anything changes in the repository, except where builds write.
fn watch_sources(root: &Path) -> Result<(), String> {
    let entries =
        fs::read_dir(root).map_err(|error| format!("cannot list {}: {error}", root.display()))?;
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && !["bindings", "build", "target"].contains(&name.as_str()) {
            println!("cargo:rerun-if-changed={}", entry.path().display());
        }
    }
    Ok(())
}

/// Passes pkg-config's output on to cargo. `kind` says how henge's own libraries are linked.
fn emit_link_flags(flags: &[u8], kind: &str) {
    let mut seen = HashSet::new();
    for flag in split_words(flags).into_iter().filter(|flag| seen.insert(flag.clone())) {
        if let Some(suffix) = flag.strip_prefix("-lhenge") {
            println!("cargo:rustc-link-lib={kind}=henge{suffix}");
        } else if let Some(library) = flag.strip_prefix("-l") {
            println!("cargo:rustc-link-lib={library}");
        } else if let Some(directory) = flag.strip_prefix("-L") {
            println!("cargo:rustc-link-search=native={directory}");
        }
    }
}

/// Splits at whitespace that is not escaped. pkgconf escapes bytes, not characters.
fn split_words(text: &[u8]) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = Vec::new();
    let mut bytes = text.iter().chain(b" ");
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => word.extend(bytes.next()),
            b' ' | b'\n' => words.push(String::from_utf8_lossy(&std::mem::take(&mut word)).into()),
            _ => word.push(*byte),
        }
    }
    words
}

/// Reads an environment variable, and reruns this script when it changes.
fn variable(name: &str) -> Option<String> {
    println!("cargo:rerun-if-env-changed={name}");
    env::var(name).ok()
}

/// Runs a command and returns its standard output.
fn run(command: &mut Command) -> Result<Vec<u8>, String> {
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| format!("cannot run {command:?}: {error}"))?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        let text = String::from_utf8_lossy(&output.stdout);
        Err(format!("{text}{command:?} failed ({})", output.status))
    }
}
