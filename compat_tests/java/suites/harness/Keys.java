package harness;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;

/** Cycles through saved RSA keys. Every test cluster generates keys, which would take most of a test's CPU time. */
public final class Keys {
    private static final int COUNT = 24; // more than one test uses, so that its certificates have different keys
    private static int taken;

    public static synchronized KeyPair next() throws IOException, GeneralSecurityException, ClassNotFoundException {
        Path folder = Files.createDirectories(Path.of(System.getProperty("harness.keys")));
        Path file = folder.resolve("rsa-" + taken++ % COUNT);
        if (!Files.exists(file)) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
            generator.initialize(2048);
            Path partial = Files.createTempFile(folder, "partial-", "");
            try (var out = new ObjectOutputStream(Files.newOutputStream(partial))) {
                out.writeObject(generator.generateKeyPair());
            }
            Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
        }
        try (var in = new ObjectInputStream(Files.newInputStream(file))) {
            return (KeyPair) in.readObject();
        }
    }
}
