//! Generates the stubs. protox parses the schemas, so the build needs no protoc.

const SCHEMAS: &str = "../../../proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={SCHEMAS}");
    let schemas = protox::compile(["quorum/v1/key.proto", "quorum/v1/log.proto"], [SCHEMAS])?;
    tonic_prost_build::configure()
        .build_server(false)
        .extern_path(".google.rpc", "::tonic_types::pb")
        .compile_fds(schemas)?;
    Ok(())
}
