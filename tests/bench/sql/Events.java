// The events of host/runtimes/sql/tables/src/nexmark/events.rs, which explains them, in Flink's internal form.
// Strings are UTF-8 already, and the long ones are not even copied.

import org.apache.flink.table.data.*;
import org.apache.flink.table.data.binary.BinaryStringData;

final class Events {
    static final long START_MS = 1_735_689_570_000L;
    static final int ROUND = 50, AUCTIONS_PER_ROUND = 3, FIRST_ID = 1000, ACTIVE_PEOPLE = 1000, OPEN_AUCTIONS = 100;
    static final int LEAD = 10, HOT = 100, CHANNELS = 10_000, TEXT_BYTES = 1 << 16, PRICE_STEPS = 1024;
    static final String[] HOT_CHANNELS = {"Google", "Facebook", "Baidu", "Apple"};
    static final String[] STATES = {"AZ", "CA", "ID", "OR", "WA", "WY"};
    static final String[] CITIES =
            {"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"};
    static final String[] FIRST_NAMES = {"Peter", "Paul", "Luke", "John", "Saul", "Vicky", "Kate", "Julie", "Sarah", "Deiter", "Walter"};
    static final String[] LAST_NAMES = {"Shultz", "Abrams", "Spencer", "White", "Bartels", "Walton", "Smith", "Jones", "Noris"};

    record Channel(StringData name, StringData url) {}

    long state = -1;
    final long rate;
    final BinaryStringData paths = letters('_'), letters = letters(null), words = letters(' ');
    final Channel[] hotChannels = new Channel[HOT_CHANNELS.length], channels = new Channel[CHANNELS];
    final double[] coarsePrices = powers(100, 1.013_583_133), finePrices = powers(1, 1.000_013_175);

    Events(long rate) {
        this.rate = rate;
        for (int at = 0; at < hotChannels.length; at++) hotChannels[at] = new Channel(text(HOT_CHANNELS[at]), text(url()));
        for (int at = 0; at < CHANNELS; at++) {
            String url = url() + (below(10) > 0 ? "&channel_id=" + Math.abs((long) Integer.reverse(at)) : "");
            channels[at] = new Channel(text("channel-" + at), text(url));
        }
    }

    RowData event(long number) {
        state = number;
        int type = number % ROUND == 0 ? 0 : number % ROUND <= AUCTIONS_PER_ROUND ? 1 : 2;
        GenericRowData row = new GenericRowData(4);
        row.setField(0, type);
        row.setField(1 + type, type == 0 ? person(number) : type == 1 ? auction(number) : bid(number));
        return row;
    }

    RowData person(long number) {
        String name = pick(FIRST_NAMES) + " " + pick(LAST_NAMES);
        String email = piece(letters, 3, 7).toString() + "@" + piece(letters, 3, 5).toString() + ".com";
        byte[] card = new byte[19];
        for (int at = 0; at < card.length; at++) card[at] = (byte) (at % 5 == 4 ? ' ' : '0' + below(10));
        String city = pick(CITIES), region = pick(STATES);
        return GenericRowData.of(FIRST_ID + number / ROUND, text(name), text(email), StringData.fromBytes(card), text(city),
                text(region), TimestampData.fromEpochMillis(timeMs(number)),
                extra(200 - 8 - name.length() - email.length() - card.length - city.length() - region.length()));
    }

    RowData auction(long number) {
        long timeMs = timeMs(number);
        long horizonMs = timeMs(number + OPEN_AUCTIONS * ROUND / AUCTIONS_PER_ROUND) - timeMs;
        BinaryStringData name = piece(words, 3, 20), description = piece(words, 3, 100);
        long initialBid = price();
        return GenericRowData.of(FIRST_ID + number / ROUND * AUCTIONS_PER_ROUND + number % ROUND - 1, name, description,
                initialBid, initialBid + price(), TimestampData.fromEpochMillis(timeMs),
                TimestampData.fromEpochMillis(timeMs + 1 + below(2 * horizonMs)), personId(number, 0), 10L + below(5),
                extra(500 - 48 - name.getSizeInBytes() - description.getSizeInBytes()));
    }

    RowData bid(long number) {
        long last = (number / ROUND + 1) * AUCTIONS_PER_ROUND - 1;
        long first = Math.max(last - OPEN_AUCTIONS, 0);
        long auction = below(2) > 0 ? last / HOT * HOT : first + below(last - first + 1 + LEAD);
        Channel channel = pick(below(2) > 0 ? hotChannels : channels);
        return GenericRowData.of(FIRST_ID + auction, personId(number, 1), price(), channel.name, channel.url,
                TimestampData.fromEpochMillis(timeMs(number)), extra(100 - 32));
    }

    long personId(long number, int hotOffset) {
        long last = number / ROUND;
        long active = Math.min(ACTIVE_PEOPLE, last + 1);
        return FIRST_ID + (below(4) > 0 ? last / HOT * HOT + hotOffset : last + 1 - active + below(active + LEAD));
    }

    long timeMs(long number) {
        return START_MS + number * 1000 / rate;
    }

    long price() {
        return (long) (coarsePrices[below(PRICE_STEPS)] * finePrices[below(PRICE_STEPS)]);
    }

    StringData extra(int average) {
        return piece(letters, average - average / 5, average + average / 5 + 1);
    }

    String url() {
        return "https://www.nexmark.com/" + piece(paths, 3, 5) + "/" + piece(paths, 3, 5) + "/" + piece(paths, 3, 5) + "/item.htm?query=1";
    }

    int below(long bound) {
        state += 0x9e3779b97f4a7c15L;
        long mixed = (state ^ (state >>> 30)) * 0xbf58476d1ce4e5b9L;
        mixed = (mixed ^ (mixed >>> 27)) * 0x94d049bb133111ebL;
        return (int) (((mixed >>> 32) * bound) >> 32);
    }

    <T> T pick(T[] items) {
        return items[below(items.length)];
    }

    BinaryStringData letters(Character separator) {
        byte[] text = new byte[TEXT_BYTES];
        for (int at = 0; at < text.length; at++) text[at] = (byte) (separator != null && below(13) == 0 ? separator : 'a' + below(26));
        return BinaryStringData.fromBytes(text);
    }

    BinaryStringData piece(BinaryStringData text, int least, int bound) {
        int length = least + below(bound - least);
        return BinaryStringData.fromAddress(text.getSegments(), below(TEXT_BYTES - length), length);
    }

    static double[] powers(double first, double factor) {
        return java.util.stream.DoubleStream.iterate(first, last -> last * factor).limit(PRICE_STEPS).toArray();
    }

    static StringData text(String text) {
        return StringData.fromBytes(text.getBytes(java.nio.charset.StandardCharsets.UTF_8));
    }
}
