package millrace.values;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.Month;
import java.time.MonthDay;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.Period;
import java.time.Year;
import java.time.YearMonth;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;

/** A class whose values are written as their text. {@code name} is the kind of their tag. */
record Scalar(String name, Class<?> type, Function<String, Object> parser) {
    private static final Map<String, Scalar> BY_NAME = new HashMap<>();
    private static final Map<String, Scalar> BY_CLASS = new HashMap<>();
    private static final Map<String, Class<?>> PRIMITIVES = new HashMap<>();

    static {
        add("Boolean", Boolean.class, boolean.class, Scalar::truth);
        add("Character", Character.class, char.class, Scalar::character);
        add("Byte", Byte.class, byte.class, Byte::valueOf);
        add("Short", Short.class, short.class, Short::valueOf);
        add("Integer", Integer.class, int.class, Integer::valueOf);
        add("Long", Long.class, long.class, Long::valueOf);
        add("Float", Float.class, float.class, Float::valueOf);
        add("Double", Double.class, double.class, Double::valueOf);
        add("String", String.class, text -> text);
        add("BigInteger", BigInteger.class, BigInteger::new);
        add("BigDecimal", BigDecimal.class, BigDecimal::new);
        add("UUID", UUID.class, UUID::fromString);
        addDuration();
        addCalendar();
    }

    /** Its parser needs regular expressions, so the compiler leaves it out where it can. */
    private static void addDuration() {
        add("Duration", Duration.class, Duration::parse);
    }

    /**
     * These need much code, so the compiler leaves them out of an application that names none of
     * them.
     */
    private static void addCalendar() {
        add("Instant", Instant.class, Instant::parse);
        add("LocalDate", LocalDate.class, LocalDate::parse);
        add("LocalTime", LocalTime.class, LocalTime::parse);
        add("LocalDateTime", LocalDateTime.class, LocalDateTime::parse);
        add("OffsetTime", OffsetTime.class, OffsetTime::parse);
        add("OffsetDateTime", OffsetDateTime.class, OffsetDateTime::parse);
        add("ZonedDateTime", ZonedDateTime.class, ZonedDateTime::parse);
        add("Period", Period.class, Period::parse);
        add("Year", Year.class, text -> Year.of(Integer.parseInt(text)));
        add("YearMonth", YearMonth.class, Scalar::yearMonth);
        add("MonthDay", MonthDay.class, MonthDay::parse);
        add("DayOfWeek", DayOfWeek.class, DayOfWeek::valueOf);
        add("Month", Month.class, Month::valueOf);
        add("ZoneOffset", ZoneOffset.class, ZoneOffset::of);
        add("ZoneId", ZoneId.class, ZoneId::of);
        BY_CLASS.put("java.time.ZoneRegion", BY_NAME.get("ZoneId"));
    }

    private static void add(String name, Class<?> type, Function<String, Object> parser) {
        Scalar scalar = new Scalar(name, type, parser);
        BY_NAME.put(name, scalar);
        BY_CLASS.put(type.getName(), scalar);
    }

    private static void add(
            String name, Class<?> type, Class<?> primitive, Function<String, Object> parser) {
        add(name, type, parser);
        BY_CLASS.put(primitive.getName(), BY_NAME.get(name));
        PRIMITIVES.put(primitive.getName(), primitive);
    }

    /** Returns the scalar with this kind of tag, or null. */
    static Scalar tagged(String name) {
        return BY_NAME.get(name);
    }

    /** Returns the scalar of a class or of a primitive type, or null. */
    static Scalar ofClass(String name) {
        return BY_CLASS.get(name);
    }

    /** Returns the scalar of a primitive type, or null. */
    static Scalar primitive(String name) {
        return PRIMITIVES.containsKey(name) ? BY_CLASS.get(name) : null;
    }

    /** Returns the class of a scalar or of a primitive type, or null. */
    static Class<?> classNamed(String name) {
        Scalar scalar = BY_CLASS.get(name);
        return scalar == null ? null : PRIMITIVES.getOrDefault(name, scalar.type);
    }

    /** Returns the value that a primitive field has at first. */
    Object zero() {
        return parser.apply(type == Boolean.class ? "false" : type == Character.class ? "\0" : "0");
    }

    /**
     * Returns the value of a primitive field. Whole numbers are written there without a tag, and so
     * read as Long.
     */
    Object ofField(Object value) {
        if (value == null) {
            return zero();
        }
        if (value instanceof Long whole && type == Integer.class) {
            return Math.toIntExact(whole);
        }
        return value.getClass() == type ? value : parser.apply(value.toString());
    }

    /** YearMonth prints a year of five digits without the sign that its parser demands. */
    private static Object yearMonth(String text) {
        boolean lacksSign = text.indexOf('-') > 4 && !text.startsWith("+");
        return YearMonth.parse(lacksSign ? "+" + text : text);
    }

    private static Object truth(String text) {
        if (!text.equals("true") && !text.equals("false")) {
            throw new IllegalArgumentException("expected true or false");
        }
        return text.equals("true");
    }

    private static Object character(String text) {
        if (text.length() != 1) {
            throw new IllegalArgumentException("expected one character");
        }
        return text.charAt(0);
    }
}
