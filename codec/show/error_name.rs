//! Names of error codes, as the protocol guide lists them.

/// Returns the name of an error code, or `None` if Apache Kafka 4.4 does not define it.
pub fn error_name(code: i64) -> Option<&'static str> {
    codec::ErrorCode(code.try_into().ok()?).name()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_the_names_of_the_guide() {
        for (code, name) in [
            (-1, "UNKNOWN_SERVER_ERROR"),
            (0, "NONE"),
            (3, "UNKNOWN_TOPIC_OR_PARTITION"),
            (17, "INVALID_TOPIC_EXCEPTION"),
            (29, "TOPIC_AUTHORIZATION_FAILED"),
            (35, "UNSUPPORTED_VERSION"),
            (40, "INVALID_CONFIG"),
            (42, "INVALID_REQUEST"),
            (44, "POLICY_VIOLATION"),
            (87, "INVALID_RECORD"),
            (100, "UNKNOWN_TOPIC_ID"),
            (129, "REBOOTSTRAP_REQUIRED"),
        ] {
            assert_eq!(error_name(code), Some(name));
        }
        assert_eq!((error_name(-2), error_name(137)), (None, None));
    }
}
