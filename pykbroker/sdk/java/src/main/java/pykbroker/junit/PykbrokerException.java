package pykbroker.junit;

/** The broker could not be started or reached, or it rejected a call, or a wait timed out. */
public final class PykbrokerException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int status;

    PykbrokerException(String message, Throwable cause) {
        super(message, cause);
        this.status = 0;
    }

    PykbrokerException(String message, int status) {
        super(message);
        this.status = status;
    }

    /** Returns the HTTP status, such as 504 for a wait that timed out, or 0 if there was no response. */
    public int status() {
        return status;
    }
}
