/** What an application suffers, if its client throws nothing. */
final class Harm extends RuntimeException {
  private static final long serialVersionUID = 1L;

  final String kind;

  Harm(String kind, String detail) {
    super(detail);
    this.kind = kind;
  }

  static void unlessEqual(Object found, Object due, String what) {
    if (!due.equals(found)) {
      throw new Harm("wrong-answer", what + ": " + found + " in place of " + due);
    }
  }
}
