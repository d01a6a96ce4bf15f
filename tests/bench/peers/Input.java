/** The events and sentences of the example "nexmark", for the peers that are written in Java. */
final class Input {
    static long mix(long z) {
        z += 0x9E3779B97F4A7C15L;
        z = (z ^ (z >>> 30)) * 0xBF58476D1CE4E5B9L;
        z = (z ^ (z >>> 27)) * 0x94D049BB133111EBL;
        return z ^ (z >>> 31);
    }

    static double unit(long h) {
        return (h >>> 11) * 0x1.0p-53;
    }

    record Person(long id, String name, String email, String creditCard, String city, String state, long time, String extra) {}

    record Auction(long id, String item, String description, long initialBid, long reserve, long time, long expires,
            long seller, long category, String extra) {}

    record Bid(long auction, long bidder, long price, String channel, String url, long time, String extra) {}

    /** Made when first used. */
    static final class Pools {
        static final String[] EXTRA = new String[1024];
        static final String[] SMALL = new String[1024];
        static final String[] URL = new String[1024];
        static final long[] PRICE = new long[4096];
        static final String[] SENTENCES = new String[4096];

        static String text(long seed, int length) {
            StringBuilder b = new StringBuilder();
            for (int i = 0; i < length; i++) {
                seed = mix(seed);
                b.append((char) ('a' + (seed >>> 33) % 26));
            }
            return b.toString();
        }

        static String word(long index) {
            long h = mix(index);
            long length = 3 + (h >>> 40) % 8;
            StringBuilder b = new StringBuilder();
            for (long i = 0; i < length; i++) {
                b.append((char) ('a' + (h & 31) % 26));
                h = mix(h);
            }
            return b.append(Long.toString(index, 36)).toString();
        }

        static {
            for (int i = 0; i < 1024; i++) {
                EXTRA[i] = text(i, 32);
                SMALL[i] = text(i + 7777, 12);
                URL[i] = "https://www.nexmark.com/item.htm?query=1&channel_id=" + (mix(i) & 0xFFFFFF);
            }
            for (int i = 0; i < 4096; i++) {
                PRICE[i] = Math.round(Math.pow(10.0, unit(mix(i * 3L + 1)) * 6.0) * 100.0);
            }
            long h = 42;
            for (int i = 0; i < 4096; i++) {
                String[] words = new String[10];
                for (int w = 0; w < 10; w++) {
                    h = mix(h);
                    double u = unit(h);
                    words[w] = word((long) (u * u * u * 10_000));
                }
                SENTENCES[i] = String.join(" ", words);
            }
        }
    }

    static long time(long i) {
        return 1436918400000L + i / 100;
    }

    static long nextPerson(long last, long r) {
        long act = Math.min(last + 1, 1000);
        return last + 1 - act + (r >>> 1) % (act + 10);
    }

    static Object event(long i) {
        long ep = i / 50, off = i % 50, t = time(i);
        long h1 = mix(i), h2 = mix(h1), h3 = mix(h2);
        long last = off > 0 && off < 4 ? ep * 3 + off - 1 : ep * 3 + 2;
        if (off == 0) {
            return new Person(1000 + ep, Pools.SMALL[(int) (h1 & 1023)], Pools.SMALL[(int) (h2 & 1023)],
                    Pools.SMALL[(int) (h3 & 1023)], Pools.SMALL[(int) (h1 >>> 20 & 31)], Pools.SMALL[(int) (h1 >>> 30 & 7)],
                    t, Pools.EXTRA[(int) (h2 >>> 20 & 1023)]);
        }
        if (off < 4) {
            long initial = Pools.PRICE[(int) (h3 & 4095)];
            long seller = (h2 >>> 32 & 3) != 0 ? ep / 100 * 100 : nextPerson(ep, h3);
            return new Auction(1000 + last, Pools.SMALL[(int) (h1 & 1023)], Pools.EXTRA[(int) (h2 & 1023)], initial,
                    initial + Pools.PRICE[(int) (h3 >>> 16 & 4095)], t, t + 1 + (h1 >>> 30 & 1023), 1000 + seller,
                    10 + (h2 >>> 40) % 5, Pools.EXTRA[(int) (h2 >>> 16 & 1023)]);
        }
        long auction = last / 100 * 100;
        if ((h1 & 1) == 0) {
            long min = Math.max(last - 100, 0);
            auction = min + (h2 >>> 1) % (last - min + 11);
        }
        long bidder = (h1 >>> 1 & 3) != 0 ? ep / 100 * 100 + 1 : nextPerson(ep, h3);
        return new Bid(1000 + auction, 1000 + bidder, Pools.PRICE[(int) (h1 >>> 8 & 4095)], Pools.SMALL[(int) (h1 >>> 20 & 3)],
                Pools.URL[(int) (h1 >>> 24 & 1023)], t, Pools.EXTRA[(int) (h1 >>> 40 & 1023)]);
    }

    static String sentence(long i) {
        return Pools.SENTENCES[(int) (i & 4095)];
    }
}
