import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/** The witnesses that need calls which no adapter has. It speaks like an adapter, and each operation is a whole application. */
public final class Witness {
  private static final ObjectMapper JSON = new ObjectMapper();

  private Witness() {}

  public static void main(String[] args) throws IOException {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      System.out.println(JSON.writeValueAsString(reply(JSON.readTree(line))));
    }
  }

  private static Map<String, Object> reply(JsonNode request) {
    String op = request.get("op").asText();
    if (op.equals("start")) {
      return Map.of("operations", List.of(), "sessions", List.of());
    }
    try (Trial trial = new Trial(request)) {
      switch (op) {
        case "groups" -> new Groups(trial).run();
        case "share-groups" -> new Queue(trial).run();
        case "streams-groups" -> new Counts(trial).run();
        case "quotas" -> new Quotas(trial).run();
        default -> {
          return Map.of("unsupported", "there is no such witness");
        }
      }
      return Map.of("value", Map.of());
    } catch (Harm harm) {
      return Map.of("harm", harm.kind, "error", harm.getMessage());
    } catch (Exception error) {
      return Map.of("error", error.toString());
    }
  }
}
