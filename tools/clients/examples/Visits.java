// Adds 1 to a counter exactly once, and prints it. The arguments are the URLs of the nodes.
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.UUID;

class Visits {
  static final HttpClient CLIENT = HttpClient.newHttpClient();
  static final Set<Integer> RETRY = Set.of(408, 429, 503, 504);

  static String call(String[] nodes, String method, String path, String body)
      throws IOException, InterruptedException {
    var request = HttpRequest.newBuilder()
        .timeout(Duration.ofSeconds(6))
        .method(method, HttpRequest.BodyPublishers.ofString(body));
    if (!method.equals("GET")) request.header("Idempotency-Key", UUID.randomUUID().toString());
    var deadline = Instant.now().plusSeconds(30);
    for (int i = 0; ; i++) {
      request.uri(URI.create(nodes[i % nodes.length] + path));
      IOException failure;
      boolean retry = true;
      try {
        var response = CLIENT.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() == 200) return response.body();
        retry = RETRY.contains(response.statusCode());
        failure = new IOException(response.body());
      } catch (IOException unreachable) {
        failure = unreachable;
      }
      if (!retry || Instant.now().isAfter(deadline)) throw failure;
      Thread.sleep(100);
    }
  }

  public static void main(String[] nodes) throws Exception {
    call(nodes, "POST", "/v1/txn", "{\"then\":[{\"add\":\"visits\",\"by\":1}]}");
    System.out.println(call(nodes, "GET", "/v1/kv/visits?raw", ""));
  }
}
