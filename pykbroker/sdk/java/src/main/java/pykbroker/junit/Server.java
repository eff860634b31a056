package pykbroker.junit;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Map;

/** The HTTP API that all kits of this JVM use: that which the environment names, or else that of a child process. */
final class Server {
    private static Server instance;

    private final String givenUrl = unlessLeftOver(variable("PYKBROKER_HTTP_URL", null));
    private final KitsProcess process = givenUrl == null ? new KitsProcess(variable("PYKBROKER", "pykbroker")) : null;
    private final String token = givenUrl == null ? null : variable("PYKBROKER_HTTP_TOKEN", null);
    private final HttpClient http =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

    private Server() {
    }

    static synchronized Server get() {
        if (instance == null) {
            instance = new Server();
        }
        return instance;
    }

    /** Returns null if `pykbroker env` has set the URL, and its broker is down. */
    private static String unlessLeftOver(String url) {
        boolean isFromEnv = variable("PYKBROKER_RUN_ID", null) != null && variable("PYKBROKER_RUN", null) == null;
        if (url == null || !isFromEnv || !url.matches("http://([\\w.-]+|\\[[\\w:]+]):\\d{1,5}/*")) {
            return url;
        }
        URI address = URI.create(url);
        try {
            new Socket(address.getHost(), address.getPort()).close();
            return url;
        } catch (IOException _) {
            return null;
        }
    }

    /** Returns an environment variable, or the fallback if it is unset or blank. */
    static String variable(String name, String fallback) {
        String value = System.getenv(name);
        return value == null || value.isBlank() ? fallback : value.strip();
    }

    /** Returns the parsed response. There is no timeout, because the broker extends its waits while shaking. */
    Object send(String method, String path, Map<String, ?> arguments) {
        String url = givenUrl;
        try {
            url = (process == null ? givenUrl : process.url()).replaceFirst("/+$", "") + path;
            if (!url.matches("(?i)https?://[^/].*")) {
                throw new PykbrokerException("PYKBROKER_HTTP_URL must start with http://, but is " + givenUrl, null);
            }
            var request = HttpRequest.newBuilder(URI.create(url)).header("Content-Type", "application/json")
                .method(method, HttpRequest.BodyPublishers.ofString(Json.write(arguments)));
            if (token != null) {
                request.header("Authorization", "Bearer " + token);
            }
            return result(http.send(request.build(), HttpResponse.BodyHandlers.ofString()));
        } catch (IOException error) {
            String origin = process == null ? " (from PYKBROKER_HTTP_URL)" : "";
            throw new PykbrokerException("No response from pykbroker at " + url + origin + ": " + error, error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new PykbrokerException("Interrupted while waiting for pykbroker's response to " + path, error);
        }
    }

    private static Object result(HttpResponse<String> response) {
        int status = response.statusCode();
        Object body;
        try {
            body = Json.read(response.body());
        } catch (IllegalArgumentException error) {
            throw new PykbrokerException(String.format("The response from %s is not JSON (status %d): %.200s",
                response.uri(), status, response.body()), error);
        }
        if (status < 300) {
            return body;
        }
        throw new PykbrokerException(
            body instanceof Map<?, ?> fields && fields.get("message") instanceof String text ? text : response.body(),
            status);
    }
}
