//! `adapter new`: creates a starter adapter.

use super::{CommandResult, Exit, Failure};
use crate::output;
use anyhow::Context as _;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

/// Create an adapter: the small program that connects your codec to the suite.
#[derive(clap::Args)]
#[command(after_help = "Example:
  kafka-conform adapter new --language go")]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Write a working adapter for one message, and print the commands that run it
    New {
        /// The language of your codec
        #[arg(long, value_parser = STARTERS.map(|starter| starter.language))]
        language: String,
        /// The folder to create
        #[arg(default_value = "my-codec", value_name = "DIR")]
        folder: PathBuf,
    },
}

/// A starter adapter in one language.
pub struct Starter {
    /// The value of `--language` that selects this starter.
    pub language: &'static str,
    /// The relative path and the contents of each file.
    pub files: &'static [(&'static str, &'static str)],
    /// The shell command that builds the adapter in its folder. Empty if no build is needed.
    pub build: &'static str,
    /// The command that starts the adapter from its folder.
    pub run: &'static str,
}

macro_rules! files {
    ($folder:literal: $($file:literal),+) => {
        &[$(($file, include_str!(concat!("../../bundled/docs/adapters/", $folder, "/", $file)))),+]
    };
    // See tools/link-bundled.
    (crate $folder:literal: $($file:literal),+) => {
        &[
            ("Cargo.toml", include_str!(concat!("../../bundled/crates/docs/adapters/", $folder, "/Cargo.toml.in"))),
            $(($file, include_str!(concat!("../../bundled/crates/docs/adapters/", $folder, "/", $file)))),+
        ]
    };
}

/// The starters in `docs/adapters`.
pub const STARTERS: [Starter; 5] = [
    Starter { language: "python", files: files!("python": "my_codec.py"), build: "", run: "python3 my_codec.py" },
    Starter {
        language: "go",
        files: files!("go": "adapter.go", "codec.go", "go.mod"),
        build: "go build",
        run: "./my_codec",
    },
    Starter {
        language: "java",
        files: files!("java": "pom.xml", "src/Adapter.java", "src/Codec.java"),
        build: "mvn -q compile dependency:copy-dependencies",
        run: "java -cp 'target/classes:target/dependency/*' Adapter",
    },
    Starter {
        language: "javascript",
        files: files!("javascript": "my_codec.mjs"),
        build: "",
        run: "node my_codec.mjs",
    },
    Starter {
        language: "rust",
        files: files!(crate "rust": "src/main.rs", "src/codec.rs"),
        build: "cargo build",
        run: "target/debug/my_codec",
    },
];

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let What::New { language, folder } = args.what;
    let Some(starter) = STARTERS.iter().find(|starter| starter.language == language) else {
        return Err(Failure::unknown("language", &language, STARTERS.iter().map(|starter| starter.language)));
    };
    let paths: Vec<PathBuf> = starter.files.iter().map(|(name, _)| folder.join(name)).collect();
    if let Some(path) = paths.iter().find(|path| path.exists()) {
        return Err(Failure::usage(format!("{} exists: choose another folder", path.display())));
    }
    for (path, (_, text)) in paths.iter().zip(starter.files) {
        let write = || {
            fs::create_dir_all(path.parent().unwrap_or(&folder))?;
            File::create_new(path)?.write_all(text.as_bytes())
        };
        write().with_context(|| format!("cannot write {}", path.display()))?;
        output::tell(format_args!("wrote {}", path.display()));
    }
    let folder = folder.display().to_string();
    let build = if starter.build.is_empty() { String::new() } else { format!("{}\n", starter.build) };
    output::print(&format!(
        "cd {}\n{build}kafka-conform certify codec --case 'codec/sasl-handshake-request/*' -- {}\n",
        shell_words::quote(&folder),
        starter.run
    ))?;
    output::tell("Run these commands to judge the example. Then plug in your own codec: see docs/test-your-codec.md");
    Ok(Exit::Expected)
}
