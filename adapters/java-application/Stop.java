/** Ends an application that has failed. */
final class Stop {
  private Stop() {}

  /** Makes every uncaught exception end the process. */
  static void atAnyFailure() {
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> because(failure));
  }

  /** Prints the root cause as the last line, and sends nothing more, so that the last request is the one that failed. */
  static void because(Throwable failure) {
    Throwable cause = failure;
    while (cause.getCause() != null) {
      cause = cause.getCause();
    }
    because(cause.getClass().getSimpleName() + ": " + cause.getMessage());
  }

  static synchronized void because(String what) {
    System.out.println(what.lines().findFirst().orElse(""));
    Runtime.getRuntime().halt(1);
  }
}
