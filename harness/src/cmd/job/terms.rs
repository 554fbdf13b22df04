//! What a run has to show, what excuses a deviation, and which files it leaves beside its report.

use std::path::{Path, PathBuf};

use super::known_file;
use crate::cmd::Failure;
use crate::cmd::baseline::{check_peers, has_one_peer};
use crate::cmd::select::Select;
use base::output;
use base::pattern::name_and_version;
use base::peer::Known;
use base::profile::Claim;
use base::rows::{Results, Role};
use base::writer::{self, Kind};
use report::bundle::certificate::Product;

#[derive(clap::Args, Default)]
pub(in crate::cmd) struct TermArgs {
    /// Whether `verify` repeats some cases of a bundle. Its user needs no verdict on them, and no next step.
    #[arg(skip)]
    pub is_sample: bool,
    /// The report of the broker that the server imitates for a client.
    #[arg(skip)]
    pub like: Option<PathBuf>,
    /// Run the checks of this profile, and exit with 0 only if the peer is conformant; repeatable. Each role has `core`.
    /// `all` demands `core` and whatever else the peer offers. NAME@EDITION chooses an edition (see docs/profiles.md)
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    profile: Vec<String>,
    /// End the run at its first finding. A broker gets the plainest checks first, in the order of the specification
    #[arg(long, conflicts_with = "write_known")]
    pub fail_fast: bool,
    /// Let --baseline alone decide the exit code
    #[arg(long, requires_all = ["profile", "baseline"])]
    pub exit_by_baseline: bool,
    #[command(flatten)]
    statement: Statement,
    /// Read known deviations from this file of [[known]] entries (see docs/known-deviations.md)
    #[arg(long, value_name = "FILE")]
    known: Option<PathBuf>,
    /// Add this run's failures to a file that you can edit and pass to --known. Its entries and comments stay
    #[arg(long, value_name = "FILE")]
    pub write_known: Option<PathBuf>,
    /// Pack the results and the transcripts into one file that others can check with `verify`. Stand-ins replace
    /// your names, addresses and paths
    #[arg(long, value_name = "FILE")]
    pub bundle: Option<PathBuf>,
}

/// The certificate reads these from the command line that the results keep.
#[derive(Default, clap::Args)]
struct Statement {
    /// For the certificate: the product as its users know it
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    product: Option<String>,
    /// For the certificate: who ran the suite
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    author: Option<String>,
    /// For the certificate: the nodes and their settings
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    setup: Option<String>,
}

fn one_line(text: &str) -> Result<String, &'static str> {
    let fits = !text.trim().is_empty() && text.chars().count() <= 300 && !text.contains(char::is_control);
    // The stored command line is read again, where such a text would look like an option.
    let is_text = fits && !text.starts_with('-');
    if is_text { Ok(text.to_owned()) } else { Err("give one line of 1 to 300 characters that does not start with `-`") }
}

impl TermArgs {
    /// Checks the output paths, so that a bad one fails before a long run.
    fn check_paths(&self, select: &Select) -> Result<(), Failure> {
        let written = [("--write-known", &self.write_known), ("--bundle", &self.bundle)];
        for (option, path) in written.iter().filter_map(|(option, path)| Some((option, path.as_ref()?))) {
            let wrong = |what: &str| Failure::usage(format!("{option} {}: {what}", path.display()));
            let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
            if path.is_dir() {
                return Err(wrong("it is a folder; give the name of a file"));
            }
            if !folder.is_dir() {
                return Err(wrong(&format!("there is no folder {}: create it first", folder.display())));
            }
        }
        if let Some(path) = &self.write_known {
            known_file::earlier_known(path)?;
        }
        if let Some(path) = &self.bundle {
            let wrong = |what: &dyn std::fmt::Display| Failure::usage(format!("--bundle {}: {what}", path.display()));
            writer::claim(path, Kind::Bundle).map_err(|error| wrong(&error))?;
            let real = |path: &Path| path.canonicalize().ok();
            if select.baseline.as_deref().and_then(real).is_some_and(|baseline| Some(baseline) == real(path)) {
                return Err(wrong(&"it is the baseline of this run: choose another file"));
            }
        }
        Ok(())
    }
}

pub(in crate::cmd) struct Terms {
    pub args: TermArgs,
    /// The profiles of `--profile`. Nothing excuses a deviation from those.
    pub claim: Option<Claim>,
    /// The entries of `--known`.
    pub known: Vec<Known>,
    /// The results of `--baseline`. Checks that already failed there do not count.
    pub baseline: Option<Results>,
}

impl Terms {
    /// A run with profiles has one role.
    pub fn read(args: TermArgs, roles: &[Role], select: &Select) -> Result<Terms, Failure> {
        let claim = roles.first().filter(|_| !args.profile.is_empty()).map(|role| Claim::parse(*role, &args.profile));
        let claim = claim.transpose().map_err(|why| Failure::usage(format!("--profile: {why}")))?;
        args.check_paths(select)?;
        let known = args.known.as_ref().map(|path| known_file::read(path, &select.vectors)).transpose()?;
        Ok(Terms { args, claim, known: known.unwrap_or_default(), baseline: select.baseline()? })
    }

    /// Whether a profile decides the exit code, so that nothing is excused.
    pub fn is_strict(&self) -> bool {
        self.claim.is_some() && !self.args.exit_by_baseline
    }

    /// Says before the run if the peer's name does not fit the certificate or the baseline.
    pub fn check_peer(&self, role: Role, name: &str, version: &str) -> Result<(), Failure> {
        let peer = format!("{name}@{version}");
        if self.claim.is_some() && (name.trim().is_empty() || name_and_version(&peer) != (name, version)) {
            let rule = "it must not be empty, and may have `@` only at its start. Give the version separately";
            return Err(Failure::usage(format!("a certificate cannot have the name {name:?}: {rule}")));
        }
        if let Some(claim) = self.claim.as_ref().filter(|claim| claim.edition.is_draft()) {
            output::tell(format_args!(
                "note: edition {} may still change, so it gives no certificate",
                claim.edition.name
            ));
        } else if self.claim.is_some() && Product::of(role, &peer).is_none() {
            let remedy = match role {
                Role::Broker => "add --name and --broker-version",
                Role::Codec | Role::Client | Role::App => "give `peer` and `version` in the adapter's handshake",
            };
            output::tell(format_args!("warning: a certificate needs the product's name and version: {remedy}"));
        }
        self.claim.iter().filter_map(Claim::what_it_misses).for_each(|note| output::tell(format_args!("note: {note}")));
        match &self.baseline {
            Some(baseline) if !has_one_peer(baseline, role) => check_peers(baseline, &[(role, peer)]),
            _ => Ok(()),
        }
    }
}
