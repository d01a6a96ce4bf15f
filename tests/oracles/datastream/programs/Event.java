package oracle;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/** A record of the input. */
public record Event(String user, String item, int amount, long at) {
    static final int USERS = 5;

    /** No event is further out of order. */
    static final long DELAY_MS = 60;

    /** Amounts repeat, so that there are ties. The first events are one of each user. */
    public static List<Event> all(long seed) {
        Random random = new Random(seed);
        List<Event> events = new ArrayList<>();
        long now = 1000;
        for (int i = 0; i < 48; i++) {
            now += random.nextInt(8) == 0 ? 120 : 5 * random.nextInt(3);
            long at = now - (random.nextInt(3) == 0 ? 5 * random.nextInt(12) : 0);
            events.add(
                    new Event(
                            "u" + (i < USERS ? i : random.nextInt(USERS)),
                            "i" + i,
                            random.nextInt(6) - 1,
                            at));
        }
        return events;
    }

    @Override
    public String toString() {
        return user + "/" + item + "/" + amount + "/" + at;
    }
}
