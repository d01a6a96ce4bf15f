package millrace.values;

import java.util.ArrayList;
import java.util.Collection;
import java.util.ConcurrentModificationException;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;

/** Finds the parts of one value that change together: an object that it has twice, and views. */
final class Identities {
    /** Most states have a single part, so the collections are created only for a second one. */
    private Object firstPart;

    /** How often each object that can change occurs. */
    private Map<Object, Integer> counts;

    private List<Object> views;
    private Map<Object, Integer> numbers;

    /** Notes a part that can change, while the value is written for the first time. */
    void note(Object part, ValueClass type) {
        if (firstPart == null) {
            firstPart = part;
            return;
        }
        if (counts == null) {
            counts = new IdentityHashMap<>(4);
            views = new ArrayList<>();
            note(firstPart, ValueClass.of(firstPart));
        }

        if (type.isView) {
            views.add(part);
        } else {
            Integer before = counts.get(part);
            counts.put(part, before == null ? 1 : before + 1);
            if (before != null && numbers == null) {
                numbers = new IdentityHashMap<>();
            }
        }
    }

    boolean hasShared() {
        return numbers != null;
    }

    boolean isShared(Object part) {
        return counts.getOrDefault(part, 0) > 1;
    }

    boolean hasNumber(Object part) {
        return numbers.containsKey(part);
    }

    int number(Object part) {
        numbers.putIfAbsent(part, numbers.size());
        return numbers.get(part);
    }

    int numbered() {
        return numbers.size();
    }

    /** Forgets the numbers from this one on, whose places were not written after all. */
    void forgetFrom(int number) {
        for (Object part : new ArrayList<>(numbers.keySet())) {
            if (numbers.get(part) >= number) {
                numbers.remove(part);
            }
        }
    }

    /** A view comes back as a copy, which would no longer follow the collection behind it. */
    void refuseViewsOfParts() {
        if (views == null || views.isEmpty()) {
            return;
        }
        int[] sizes = new int[views.size()];
        for (int i = 0; i < sizes.length; i++) {
            sizes[i] = size(views.get(i));
        }
        // No method tells what is behind a view, so this changes all sizes for a moment.
        List<Runnable> undo = new ArrayList<>();
        for (Object part : counts.keySet()) {
            if (part instanceof Collection) {
                undo.add(resize(Identities.<Collection<Object>>cast(part)));
            } else if (part instanceof Map) {
                undo.add(resize(Identities.<Map<Object, Object>>cast(part)));
            }
        }
        Object following = null;
        for (int i = 0; i < sizes.length; i++) {
            following = size(views.get(i)) == sizes[i] ? following : views.get(i);
        }
        undo.forEach(Runnable::run);
        if (following != null) {
            throw new IllegalArgumentException(
                    "an accumulator has a collection and a view of it, a "
                            + following.getClass().getName()
                            + ", which cannot be stored: make the view where you need it");
        }
    }

    private static Runnable resize(Collection<Object> items) {
        List<Object> before = new ArrayList<>(items);
        items.clear();
        if (before.isEmpty()) {
            items.add(true);
        }
        return () -> {
            items.clear();
            items.addAll(before);
        };
    }

    private static Runnable resize(Map<Object, Object> map) {
        List<Tuple2<Object, Object>> before = new ArrayList<>();
        map.forEach((key, value) -> before.add(Tuple2.of(key, value)));
        map.clear();
        if (before.isEmpty()) {
            map.put(true, null);
        }
        return () -> {
            map.clear();
            before.forEach(pair -> map.put(pair.f0, pair.f1));
        };
    }

    private static int size(Object view) {
        try {
            return view instanceof Map<?, ?> map ? map.size() : ((Collection<?>) view).size();
        } catch (ConcurrentModificationException ofSubList) {
            return -1;
        }
    }

    @SuppressWarnings("unchecked")
    private static <T> T cast(Object value) {
        return (T) value;
    }
}
