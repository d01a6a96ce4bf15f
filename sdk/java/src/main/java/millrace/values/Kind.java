package millrace.values;

import java.util.ArrayList;
import java.util.List;

/** A declared type, such as {@code List<Order>}, by the names of its classes. */
record Kind(String name, List<Kind> arguments) {
    static final Kind ANY = new Kind("java.lang.Object", List.of());

    /** The name of an array's kind. Its one argument is the kind of the elements. */
    static final String ARRAY = "[]";

    /** Parses the result of {@code Type.getTypeName()}. */
    static Kind parse(String text) {
        if (text.endsWith(ARRAY)) {
            return new Kind(
                    ARRAY, List.of(parse(text.substring(0, text.length() - ARRAY.length()))));
        }
        if (text.startsWith("?")) {
            return text.startsWith("? extends ")
                    ? parse(text.substring("? extends ".length()))
                    : ANY;
        }
        int open = text.indexOf('<');
        if (open < 0) {
            return new Kind(text, List.of());
        }
        List<Kind> arguments = new ArrayList<>();
        int start = open + 1;
        int depth = 0;
        for (int at = start; at < text.length(); at++) {
            char c = text.charAt(at);
            if (depth == 0 && (c == ',' || c == '>')) {
                arguments.add(parse(text.substring(start, at).trim()));
                start = at + 1;
            }
            depth += c == '<' ? 1 : c == '>' ? -1 : 0;
        }
        return new Kind(text.substring(0, open), arguments);
    }

    static Kind of(Class<?> type) {
        return type.isArray()
                ? new Kind(ARRAY, List.of(of(type.getComponentType())))
                : new Kind(type.getName(), List.of());
    }

    Kind argument(int index) {
        return index < arguments.size() ? arguments.get(index) : ANY;
    }

    @Override
    public String toString() {
        return name.equals(ARRAY) ? argument(0) + ARRAY : name;
    }
}
