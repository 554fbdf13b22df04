//! The public items that live in the inner crates, under the paths at which they were released.
//!
//! Each is named here, so that a `pub` in an inner crate promises nothing. The program itself imports from those crates.

/// `apis.toml`: facts about each API that its definitions do not state.
pub mod api {
    pub use base::api::{
        Access, ApiFacts, Area, Blocker, Limit, List, NO_ID, Nesting, OperationFacts, TEXT, all, areas, codec_cases,
        named, with_key,
    };
}

/// Serde helpers that represent bytes as a hex string.
pub mod as_hex {
    pub use base::as_hex::{deserialize, serialize};

    /// The same for optional bytes.
    pub mod optional {
        pub use base::as_hex::optional::{deserialize, serialize};
    }
}

/// Broker cases: scripted conversations with a broker, stored in `vectors/broker/*.json`.
pub mod brokers {
    pub use brokers::{
        Case, Cluster, Consent, Coordinated, Listener, Recipient, Releases, Send, Step, StepVersion, Token, Upset,
        VARIABLES, Variant, Wrongly, blocked, load, load_linted, substitute, with_kept,
    };

    /// Compares two responses to the same request, ignoring values that may differ between any two brokers.
    pub mod difference {
        pub use brokers::difference::{
            Difference, Found, advertised, in_answers, in_case, is_for_another_node, of_versions,
        };
    }

    /// Cases generated for each API from `apis.toml`.
    pub mod generated_cases {
        pub use brokers::generated_cases::files;
    }

    /// Judges a conversation with a broker, as a pure function of the case, the facts about the broker and the
    /// transcript.
    pub mod judge {
        pub use brokers::judge::{Deviation, Judge, Taken, is_due, judge, packed};
    }

    /// Acts as a client of a real broker: runs broker cases over sockets and judges the responses.
    pub mod live {
        pub use brokers::live::{
            Access, Fault, Fuzzer, LiveBroker, MECHANISMS, NO_GUEST, NO_LOGIN, Options, Pair, Pem, Settings, Target,
            Unreachable, durability, new_run_id, persistent, run, scratch_prefix,
        };
    }

    /// The changes between Apache Kafka releases and their reasons, from `releases.toml`.
    pub mod releases {
        pub use brokers::releases::{Change, all, between, is_older, later_change};
    }

    /// The broker settings that a case depends on.
    pub mod settings {
        pub use brokers::settings::Need;
    }

    /// The transcript of one case on one broker.
    pub mod transcript {
        pub use brokers::transcript::{
            After, Facts, FailedRequest, MEMORY_BOUND, Presence, Received, RoundTrip, Seen, Stopped, Transcript,
            Variables, Why,
        };
    }
}

/// Extracts Kafka messages from a packet capture.
pub mod capture {
    pub use base::capture::{Capture, Captured, LeftOut, Writer, is_capture, of_parts, payload, read, stream, windows};
}

/// Code that the cases of all three roles share, and the bundled case files.
pub mod case {
    pub use base::case::Lint;

    /// The files of `vectors/` that are compiled in.
    pub mod bundled {
        pub use base::case::bundled::{COVERAGE, text, texts};
    }

    /// Citations: the sources of a case's expected behavior.
    pub mod cite {
        pub use base::case::cite::{About, Authority, GUIDE_SECTIONS, check, in_conversation, lints};
    }

    /// Expectations on a response: paths that select values, and matchers that test them.
    pub mod expect {
        pub use base::case::expect::{ADVERTISED, Datum, Expect, Found, Matcher, Path, map, map_text};
    }

    /// The file format that broker and client cases share: `{"api": ..., "cases": [...]}`.
    pub mod file {
        pub use base::case::file::{Head, LONGEST_MS, api, contents};
    }

    /// What became of the cases of earlier releases: `vectors/ids.txt` names successors, and `vectors/corrected.txt`
    /// lists corrections.
    pub mod history {
        pub use base::case::history::{Release, current, successor};
    }

    /// The registry of case ids, `vectors/ids.txt`.
    pub mod ids {
        pub use base::case::ids::{Ids, hash};
    }

    /// Detects duplicate keys in JSON. Parsers silently keep either the first or the last value.
    pub mod repeated_keys {
        pub use base::case::repeated_keys::given_once;
    }
}

/// Loads and lints the client cases in `vectors/client/*.json`.
pub mod clients {
    pub use clients::{
        Client, ClientCase, Drive, Due, Expect, Operation, Record, judge, load, load_linted, needs, operations, run,
    };

    /// Client cases derived from the definitions.
    pub mod derived {
        pub use clients::derived::{Baseline, files};
    }

    /// Fuzzes a client with generated responses.
    pub mod fuzz {
        pub use clients::fuzz::Fuzzer;
    }

    /// A broker that answers a client according to a script.
    pub mod scripted_broker {
        pub use clients::scripted_broker::{
            Reply, Request, Script, ScriptedBroker, ServedRequest, converse, honest, replied,
        };
    }

    /// The scripted broker's TLS certificates.
    pub mod tls {
        pub use clients::tls::{AUTHORITY, Certificate};
    }
}

/// File helpers that limit the size of input and do not write through symlinks.
pub mod files {
    pub use base::files::{
        MESSAGE_LIMIT, TEXT_LIMIT, check_report, end_of_log, read, read_all, read_text, remember_report,
    };
}

/// The number of the format of stored files.
pub mod format {
    pub use base::format::{CURRENT, Format, from_json, newer_json, newer_toml};
}

/// Handles Ctrl-C and other termination signals.
pub mod interrupt {
    pub use base::interrupt::{HEARD, Urgency, catch_interrupts, interrupted, pause};
}

/// Turns a judgement into an outcome.
pub mod judge {
    pub use base::judge::{Judgement, Subject, outcome_of};
}

/// A small in-memory broker that behaves like a single node of Apache Kafka 4.4, with message bodies as JSON.
pub mod model {
    pub use clients::server::json_model::{Model, advertised, next_request};

    /// Listener security: SASL logins and TLS.
    pub mod login {
        pub use clients::server::json_model::login::{
            Conversation, GUEST, Heard, MECHANISMS, PASSWORD, Sasl, Stage, USER, Wrong,
        };
    }
}

/// Shared fuzzing code: mutates bytes at random and shrinks failing inputs.
pub mod mutation {
    pub use base::mutation::{
        Ask, Cause, Choose, Fault, Fuzzer, Input, mutate, one_of, shorter, smaller, smallest, smallest_fault,
    };
}

/// Writes to standard output and standard error.
pub mod output {
    pub use base::output::{
        aside, cut, has_colours, is_json, json, keep_asides, prefer_json, print, print_as_is, print_with, result, tell,
        trace, traced, width,
    };
}

/// Helpers for threads and shared state.
pub mod parallel {
    pub use base::parallel::{cores, has_idle_core, in_parts, locked};
}

/// Glob patterns for case ids and peer names.
pub mod pattern {
    pub use base::pattern::{Globs, is_glob, literal_start, matches, nearest};
}

/// A peer as a separate process: its manifest, build, start and JSON-lines protocol.
pub mod peer {
    pub use base::peer::{
        Adapter, Answer, Broker, CLOSE, Handshake, Known, LINE_LIMIT, Launch, Listeners, Login, Manifest, OPTIONS,
        OperationSupport, PeerVersion, Renew, Said, Supported, VALUES_LIMIT, broke_protocol, cache, cause_of,
        check_adapter, check_name, checkout, cut, in_roles, known_failure, known_of, longest_line, manifests,
        mark_known, withhold, without_definition,
    };

    /// Breaks and heals the nodes of a cluster: those that the suite started, or the user's through a command.
    pub mod control {
        pub use base::peer::control::{ByCommand, Control, NodeAddress, Outage};
    }

    /// Child processes that never outlive the suite.
    pub mod process {
        pub use base::peer::process::{Guarded, outlive_file_limit, run_to_end, supervise_if_asked};
    }

    /// Limits on a peer's timeouts and total time, after which the suite gives up on it.
    pub mod time_limit {
        pub use base::peer::time_limit::{HEARD, Stopwatch, Urgency, WaitsLeft, pause, time_limit, told};
    }
}

/// `results.jsonl`: a run's results, one JSON object per line.
pub mod rows {
    pub use base::rows::{
        About, Aspect, At, BROKER_GONE, Basis, CaseInfo, Class, Done, EVIDENCE_KEPT, First, Frame, Level, NOT_RESTORED,
        Op, Operation, Outcome, PROGRAM, Peer, Period, Reason, Results, Role, Row, Run, SENTENCE_KEPT, Status, Story,
        Timeline, UNPASSED_BASE, UNREADABLE, Verdict, with_retries, word,
    };
}

/// Redacts secrets from reports and terminal output.
pub mod secrets {
    pub use base::secrets::{Secrets, names_secret};
}
