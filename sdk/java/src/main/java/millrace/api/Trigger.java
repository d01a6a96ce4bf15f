package millrace.api;

/** When a window emits its result, instead of at its end. */
public final class Trigger {
    final String fires;
    final long every;
    final boolean purges;

    Trigger(String fires, long every, boolean purges) {
        this.fires = fires;
        this.every = every;
        this.purges = purges;
    }
}
