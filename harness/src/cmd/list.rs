//! `list`: lists the cases.

use super::selection::{cases_like, unknown_case};
use super::{CommandResult, Exit, Failure, globs};
use base::output;
use base::pattern::is_glob;
use base::profile::Claim;
use base::rows::{Aspect, Role};
use clients::sessions::{SessionCase, outside_of_sample};
use show::text::visible_line;
use std::collections::{HashMap, HashSet};
use std::path::PathBuf;

/// List cases with their id, level and requirement.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform list
  kafka-conform list 'codec/describe-configs-response/v4/*'
  kafka-conform list --profile core 'broker/**'")]
pub struct Args {
    /// List only ids that match this glob
    #[arg(value_parser = super::selection::case_id)]
    glob: Option<String>,
    /// List only the cases that ask this question
    #[arg(long, value_enum)]
    aspect: Option<Aspect>,
    /// List only the checks of this profile, in each role that has it
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    #[command(flatten)]
    output: super::options::Output,
    /// Also load cases from this folder, which is laid out like vectors/; repeatable
    #[arg(long, value_name = "DIR")]
    vectors: Vec<PathBuf>,
}

/// Describes a case for `--format json`.
pub(super) fn as_json(case: &crate::catalogue::Listed) -> serde_json::Value {
    let info = &case.info;
    serde_json::json!({ "id": case.id, "role": case.role, "level": case.level, "requires": info.requires, "cite": info.cite, "basis": info.basis })
}

fn ids_of_profile(word: &String) -> Result<HashSet<&'static str>, Failure> {
    let claims = [Role::Broker, Role::Client, Role::Codec].map(|role| Claim::parse(role, std::slice::from_ref(word)));
    match &claims {
        [Err(why), Err(_), Err(_)] => Err(Failure::usage(format!("--profile: {why}"))),
        _ => Ok(claims.iter().flatten().flat_map(Claim::ids).collect()),
    }
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let patterns: Vec<String> = args.glob.into_iter().collect();
    let cases = cases_like(&patterns, &args.vectors)?;
    let globs = globs(&patterns)?;
    let list = cases.list_with_load();
    let of_profile = args.profile.as_ref().map(ids_of_profile).transpose()?;
    let inputs = cases.inputs();
    let of_brokers = cases.brokers.iter().filter(|_| output::is_json());
    let of_brokers: HashMap<String, _> = of_brokers
        .flat_map(|case| case.head.versions.iter().map(move |version| (case.head.id(version), case)))
        .collect();
    let unsampled = outside_of_sample(cases.sessions().filter(|_| output::is_json()));
    let unsampled = unsampled.into_iter().flat_map(SessionCase::checks).map(|(case, version)| case.head.id(version));
    let unsampled = HashSet::<String>::from_iter(unsampled);
    let mut shown = 0;
    output::print_with(|out| {
        for case in list.iter().filter(|case| globs.is_empty() || globs.matches(&case.id)) {
            let input = inputs.get(&case.id).copied();
            let is_outside = of_profile.as_ref().is_some_and(|ids| !ids.contains(&*case.id));
            if is_outside || args.aspect.is_some_and(|aspect| aspect != Aspect::of(input)) {
                continue;
            }
            shown += 1;
            let (level, requires) = (base::rows::word(case.level), visible_line(&case.info.requires));
            if output::is_json() {
                let mut json = as_json(case);
                json["aspect"] = base::rows::word(Aspect::of(input)).into();
                json["input"] = input.into();
                json["requisites"] = serde_json::json!(of_brokers.get(&case.id).map(|case| case.requisites()));
                json["is_outside_of_sample"] = unsampled.contains(&case.id).into();
                writeln!(out, "{}", show::text::visible_json(&json.to_string()))?;
            } else {
                writeln!(out, "{}  {level:8}  {requires}", case.id)?;
            }
        }
        Ok(())
    })?;
    if let Some(name) =
        patterns.first().filter(|name| shown == 0 && !is_glob(name) && list.iter().all(|case| case.id != **name))
    {
        return Err(unknown_case(name));
    }
    if shown == 0 {
        return Err(Failure::nothing_selected("no case id matches: `kafka-conform list` shows all cases"));
    }
    Ok(Exit::Expected)
}
