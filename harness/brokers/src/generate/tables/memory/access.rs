//! What a cluster remembers about its users: ACLs, quotas, passwords and delegation tokens.

use codec::ErrorCode;
use serde_json::json;

use super::event::Event::*;
use super::event::Subject::{Group, Topic};
use super::state::*;
use crate::generate::tables::cell::Cell;
use crate::generate::tables::requests::access::*;
use crate::generate::tables::requests::groups::commit;
use crate::generate::tables::step::{Step, send};

/// An address that is reserved for documentation (RFC 5737), so no client has it.
const NO_ADDRESS: &str = "192.0.2.213";

pub fn states() -> Vec<State> {
    let quotas = [
        quota_of("client", ("client-id", "$prefix-client"), "consumer_byte_rate"),
        quota_of("user", ("user", "$prefix-user"), "consumer_byte_rate"),
        quota_of("address", ("ip", NO_ADDRESS), "connection_creation_rate").prepare(Cell::disruptive),
    ];
    let all = [acl_of_topic(), acl_of_group(), password(), token()].into_iter().chain(quotas);
    all.map(|state| state.left_out(&[Failover], NEEDS_A_RESTART)).collect()
}

fn acl_of_topic() -> State {
    let acl = Acl::idle("$topic");
    let denial = Acl { permission: DENY, ..acl };
    let again = |acl: Acl| create_acls(&[acl]).needed();
    State::new("topic ACL", &[Topic], establish(&[acl]))
        .harm("A user keeps a right that was revoked.")
        .cite(&["KIP-11"])
        .survives(&[TopicDeletion, Recreation, Growth, Reconfiguration], [acl.exists().should()])
        .returns(
            "created twice",
            "One deletion removes an ACL that was created twice.",
            [again(acl), delete_acls(&[acl]).needed(), acl.is_missing()],
        )
        .returns(
            "with another permission",
            "An ACL that denies does not replace one that allows.",
            [again(denial), denial.exists().should(), acl.exists().should()],
        )
        .judged_by(Removal, "delete-acls/rights-end-with-their-acl")
        .left_out(&[RecordDeletion, NewLeader], LIKE_ANOTHER)
        .left_out(&[Expiry], CANNOT_HAPPEN)
        .finally([delete_acls(&[acl, denial])])
}

fn acl_of_group() -> State {
    let acl = Acl { kind: Kind::Group, ..Acl::idle("$group") };
    State::new("group ACL", &[Group], [vec![commit(0)], establish(&[acl])].concat())
        .cite(&["KIP-11"])
        .survives(&[GroupDeletion], [acl.exists()])
        .left_out(&[Rebalance, Removal, Return], LIKE_ANOTHER)
        .left_out(&[Expiry], CANNOT_HAPPEN)
        .finally([delete_acls(&[acl])])
}

fn quota_of(word: &str, entity @ (kind, name): (&str, &str), key: &str) -> State {
    let alters = |rate| alter_quotas([quota(&[entity], rate)]).with("Entries/0/Ops/0/Key", key);
    let becomes = |rate| [alters(rate).needed(), has_quota(kind, name, rate)];
    State::new(format!("{word} quota"), &[], becomes(Some(RATE)))
        .cite(&["KIP-546"])
        .ends_with(&[Removal], becomes(None))
        .returns("with another rate", "A quota has the last rate that was set.", becomes(Some(2.0 * RATE)))
        .left_out(&[Expiry], CANNOT_HAPPEN)
        .finally([alters(None)])
}

fn password() -> State {
    const USER: &str = "$prefix-user";
    let becomes = |iterations| [create_user(USER, iterations).needed(), has_user(USER, iterations)];
    State::new("SCRAM credential", &[], becomes(ITERATIONS))
        .prepare(Cell::alters_broker)
        .returns("with other iterations", "A user has the last credential that was set.", becomes(2 * ITERATIONS))
        .judged_by(Removal, "alter-user-scram-credentials/set-then-delete")
        .left_out(&[Expiry], CANNOT_HAPPEN)
        .finally([delete_user(USER)])
}

/// The token has a minute to live.
fn token() -> State {
    const SHORT_MS: u64 = 200;
    let of_token = |api, hmac: &str| send(api, json!({ "Hmac": hmac })).by_guest();
    let create = |life: u64| send("CreateDelegationToken", json!({ "Renewers": [], "MaxLifetimeMs": life })).by_guest();
    let describe = || {
        let owners = json!([{ "PrincipalType": "User", "PrincipalName": "$guest" }]);
        send("DescribeDelegationToken", json!({ "Owners": owners })).by_guest()
    };
    let expires_at = |time: &str| describe().shows("Tokens[TokenId=$token].ExpiryTimestamp", time).soon();
    let has_ended = |hmac| {
        let renews = of_token("RenewDelegationToken", hmac).with("RenewPeriodMs", 60_000);
        renews
            .gets_one_of(&[ErrorCode::DELEGATION_TOKEN_EXPIRED, ErrorCode::DELEGATION_TOKEN_NOT_FOUND])
            .or_another_error()
            .after_ms(4 * SHORT_MS)
    };
    let ends_early = |request: Step| {
        [request.keeps("$sooner", "ExpiryTimestampMs").needed(), expires_at("$sooner").needed(), has_ended("$hmac")]
    };
    let issues = create(60_000).keeps("$hmac", "Hmac").keeps("$token", "TokenId").keeps("$ends", "ExpiryTimestampMs");
    const REQUIRES: &str = "A delegation token cannot be renewed after it has expired.";
    let revokes = of_token("ExpireDelegationToken", "$hmac").with("ExpiryTimePeriodMs", -1).needed();
    State::new("token", &[], [describe(), issues, expires_at("$ends")])
        .harm("A token that has leaked stays valid beyond its lifetime.")
        .cite(&["CreateDelegationTokenRequest.MaxLifetimeMs"])
        .after(Expiry, REQUIRES, [revokes, create(SHORT_MS).keeps("$brief", "Hmac").needed(), has_ended("$brief")])
        .returns(
            "with an earlier expiry",
            REQUIRES,
            ends_early(of_token("ExpireDelegationToken", "$hmac").with("ExpiryTimePeriodMs", SHORT_MS)),
        )
        .returns(
            "with a short renewal",
            REQUIRES,
            ends_early(of_token("RenewDelegationToken", "$hmac").with("RenewPeriodMs", SHORT_MS)).map(Step::should),
        )
        .judged_by(Removal, "expire-delegation-token/token-is-gone")
}
