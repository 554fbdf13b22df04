//! Redirects the fuzzer's hook for comparisons of single bytes in the target `decode`. See `fuzz_targets/decode.rs`.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // The linker of macOS has no such option.
    if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system == "linux") {
        println!("cargo::rustc-link-arg-bin=decode=-Wl,--wrap=__sanitizer_cov_trace_const_cmp1");
    }
}
