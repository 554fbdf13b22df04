//! Progress for a log or a pipe, where a bar cannot be drawn.

use indicatif::{MultiProgress, ProgressBar, ProgressState, ProgressStyle};
use std::fmt::Write;
use std::time::Duration;

const EVERY: Duration = Duration::from_secs(15);

/// Adds a spinner that shows `text` and the time.
pub fn spinner(progress: &MultiProgress, text: String) -> ProgressBar {
    spinner_with(progress, text, String::new)
}

/// Like [`spinner`]. The `note` follows the text, and is made anew each time.
pub fn spinner_with(
    progress: &MultiProgress,
    text: String,
    note: impl Fn() -> String + Clone + Send + Sync + 'static,
) -> ProgressBar {
    let bar = progress.add(ProgressBar::new_spinner());
    let style = ProgressStyle::with_template("{spinner} {msg}{note} {elapsed}").expect("the template is valid");
    bar.set_style(style.with_key("note", move |_: &ProgressState, out: &mut dyn Write| _ = out.write_str(&note())));
    bar.enable_steady_tick(Duration::from_millis(120));
    bar.set_message(text);
    bar
}

/// If `bar` is hidden, prints a line about it every 15 s until it is finished or dropped.
pub fn in_lines(bar: ProgressBar, line: impl Fn(&ProgressBar) -> String + Send + 'static) -> ProgressBar {
    if bar.is_hidden() {
        let weak = bar.downgrade();
        // A run goes on without these lines.
        let _ = std::thread::Builder::new().spawn(move || {
            loop {
                std::thread::sleep(EVERY);
                let Some(bar) = weak.upgrade().filter(|bar| !bar.is_finished()) else { return };
                crate::output::tell(format_args!(
                    "{} s: {}",
                    bar.elapsed().as_secs(),
                    show::text::visible_line(&line(&bar))
                ));
            }
        });
    }
    bar
}

/// Like [`in_lines`], with lines such as `30 s: 12 of 100 kills`.
pub fn counting(bar: ProgressBar, things: &'static str) -> ProgressBar {
    in_lines(bar, move |bar| match bar.length() {
        Some(all) => format!("{} of {all} {things}", bar.position()),
        None => format!("{} {things}", bar.position()),
    })
}
