//! The rule `known-code`.

use codec::NodeRef;
use show::error_name;

use crate::message::Answer;
use base::api;
use base::interrupt::interrupted;

/// Returns the path and value of the first enum value that Apache Kafka does not define: an error code that the
/// protocol guide does not list, or an unknown type.
pub(crate) fn unlisted(api: &str, answer: &Answer) -> Option<(String, i64)> {
    let highest = api::named(api).map(|api| &api.highest);
    let mut path = Vec::new();
    let is_unlisted = |field: &str, number: i64| match highest.and_then(|highest| highest.get(field)) {
        Some(&highest) => !(0..=highest).contains(&number),
        None => field.ends_with("ErrorCode") && error_name(number).is_none(),
    };
    let number = find(answer.root(), &is_unlisted, &mut path)?;
    let path: String = path.into_iter().rev().collect();
    Some((path.trim_start_matches('.').to_owned(), number))
}

/// Finds the first number that satisfies `is_wanted`, and pushes its path onto `path` in reverse order.
fn find(node: NodeRef<'_>, is_wanted: &dyn Fn(&str, i64) -> bool, path: &mut Vec<String>) -> Option<i64> {
    for (index, child) in node.children().take_while(|_| !interrupted()).enumerate() {
        let field = child.layout_field().filter(|_| !child.node().element);
        let own = field.and_then(|field| child.integer().filter(|number| is_wanted(&field.name, *number)));
        let found = own.or_else(|| find(child, is_wanted, path));
        if found.is_some() {
            path.push(match field {
                Some(field) => format!(".{}", field.name),
                None if child.node().element => format!("[{index}]"),
                // Tagged fields belong to the enclosing struct, so the tag section adds no path segment.
                None => String::new(),
            });
            return found;
        }
    }
    None
}
