package millrace.compiler;

import org.teavm.asm.tree.AbstractInsnNode;
import org.teavm.asm.tree.LdcInsnNode;
import org.teavm.asm.tree.MethodNode;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;

import java.io.IOException;
import java.lang.Character.UnicodeBlock;
import java.net.URI;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.DecimalFormat;
import java.text.DecimalFormatSymbols;
import java.text.NumberFormat;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.chrono.IsoChronology;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.format.FormatStyle;
import java.time.format.TextStyle;
import java.time.temporal.ChronoField;
import java.time.temporal.IsoFields;
import java.time.temporal.TemporalField;
import java.time.temporal.WeekFields;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Currency;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TimeZone;
import java.util.TreeSet;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Asks the JDK for what it would load from files, and makes it the result of a class's method
 * {@code table}. A component gets only the tables that it can reach.
 */
final class JdkTables implements ClassHolderTransformer {
    /** The constants of {@link Locale}. */
    private static final List<Locale> LOCALES =
            Stream.of(
                            "und en en-US en-GB en-CA fr fr-FR fr-CA de de-DE it it-IT ja ja-JP ko ko-KR zh zh-CN zh-TW"
                                    .split(" "))
                    .map(Locale::forLanguageTag)
                    .toList();

    /** Every Unicode block starts at a multiple of this. */
    private static final int BLOCK_ALIGNMENT = 16;

    private final StringBuilder rows = new StringBuilder();

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        switch (type.getName()) {
            case "millrace.wasm.Cases" -> cases();
            case "millrace.wasm.Charsets" -> charsets();
            case "millrace.wasm.Currencies" -> currencies();
            case "millrace.wasm.DateLocales" -> LOCALES.forEach(this::dates);
            case "millrace.wasm.NumberLocales" -> LOCALES.forEach(this::numbers);
            case "millrace.wasm.UnicodeBlocks" -> blocks();
            case "millrace.wasm.ZoneNames" ->
                    new TreeSet<>(ZoneId.getAvailableZoneIds()).forEach(this::zoneNames);
            case "millrace.wasm.Zones" -> zones();
            case "millrace.wasm.Normalization" -> {
                for (String form : List.of("nfc", "nfkc")) {
                    Bodies.rewrite(type, form, context.getHierarchy())
                            .constant(normalizationData(form))
                            .returnValue();
                }
                return;
            }
            default -> {
                return;
            }
        }
        Bodies.rewrite(type, "table", context.getHierarchy())
                .constant(rows.toString())
                .returnValue();
        rows.setLength(0);
    }

    /** Adds a row of a {@code millrace.wasm.Table}. */
    private void row(String key, Object... fields) {
        rows.append('\n').append(key);
        for (Object field : fields) {
            rows.append('\t').append(field);
        }
    }

    /** The letters whose upper case has several. */
    private void cases() {
        for (char c = 0; c < Character.MAX_VALUE; c++) {
            String upper = String.valueOf(c).toUpperCase(Locale.ROOT);
            if (upper.length() > 1) {
                row(String.valueOf(c), upper);
            }
        }
    }

    /**
     * The JDK does not list the names of its blocks, but they are the strings in its initialiser.
     */
    private void blocks() {
        Map<UnicodeBlock, Integer> firsts = new HashMap<>();
        Map<UnicodeBlock, Integer> lasts = new HashMap<>();
        for (int c = 0; c <= Character.MAX_CODE_POINT; c += BLOCK_ALIGNMENT) {
            firsts.putIfAbsent(UnicodeBlock.of(c), c);
            lasts.put(UnicodeBlock.of(c), c + BLOCK_ALIGNMENT - 1);
        }

        for (MethodNode method : JdkClasses.read(UnicodeBlock.class.getName()).methods) {
            for (AbstractInsnNode instruction : method.instructions) {
                if (method.name.equals("<clinit>")
                        && instruction instanceof LdcInsnNode load
                        && load.cst instanceof String name) {
                    // A deprecated block is empty.
                    UnicodeBlock block = UnicodeBlock.forName(name);
                    row(name, firsts.getOrDefault(block, 0), lasts.getOrDefault(block, -1));
                }
            }
        }
    }

    private static String normalizationData(String form) {
        Path folder = Path.of(URI.create("jrt:/java.base/jdk/internal/icu/impl/data"));
        try (Stream<Path> files = Files.walk(folder)) {
            Path file =
                    files.filter(path -> path.endsWith(form + ".nrm"))
                            .findAny()
                            .orElseThrow(IOException::new);
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException error) {
            throw new IllegalStateException(
                    "cannot read the JDK's data for Normalizer. " + Problems.aboutJdk(), error);
        }
    }

    private void charsets() {
        for (String name : "UTF-8 US-ASCII ISO-8859-1 UTF-16 UTF-16BE UTF-16LE".split(" ")) {
            Stream.concat(Stream.of(name), Charset.forName(name).aliases().stream().sorted())
                    .forEach(alias -> row(alias.toLowerCase(Locale.ROOT), name));
        }
    }

    private void currencies() {
        Currency.getAvailableCurrencies().stream()
                .sorted(Comparator.comparing(Currency::getCurrencyCode))
                .forEach(
                        money ->
                                row(
                                        "currency " + money,
                                        money.getDefaultFractionDigits(),
                                        money.getNumericCode()));
        for (String country : Locale.getISOCountries()) {
            Currency money = Currency.getInstance(new Locale.Builder().setRegion(country).build());
            row("country " + country, money == null ? "" : money);
        }
    }

    private void numbers(Locale locale) {
        DecimalFormatSymbols symbols = DecimalFormatSymbols.getInstance(locale);
        row(
                "symbols " + locale,
                symbols.getDecimalSeparator(),
                symbols.getGroupingSeparator(),
                symbols.getPatternSeparator(),
                symbols.getPercent(),
                symbols.getZeroDigit(),
                symbols.getDigit(),
                symbols.getMinusSign(),
                symbols.getExponentSeparator(),
                symbols.getPerMill(),
                symbols.getInfinity(),
                symbols.getNaN(),
                symbols.getMonetaryDecimalSeparator(),
                symbols.getMonetaryGroupingSeparator());
        row(
                "currency " + locale,
                symbols.getInternationalCurrencySymbol(),
                symbols.getCurrencySymbol());
        row(
                "patterns " + locale,
                Stream.of(
                                NumberFormat.getNumberInstance(locale),
                                NumberFormat.getCurrencyInstance(locale),
                                NumberFormat.getPercentInstance(locale),
                                NumberFormat.getIntegerInstance(locale))
                        .map(format -> ((DecimalFormat) format).toPattern())
                        .toArray());
    }

    private void dates(Locale locale) {
        WeekFields week = WeekFields.of(locale);
        row("week " + locale, week.getFirstDayOfWeek(), week.getMinimalDaysInFirstWeek());
        for (TemporalField field :
                List.of(
                        ChronoField.ERA,
                        ChronoField.MONTH_OF_YEAR,
                        ChronoField.DAY_OF_WEEK,
                        ChronoField.AMPM_OF_DAY,
                        IsoFields.QUARTER_OF_YEAR)) {
            for (TextStyle style : TextStyle.values()) {
                DateTimeFormatter format =
                        new DateTimeFormatterBuilder().appendText(field, style).toFormatter(locale);
                row(
                        field + " " + style.ordinal() + " " + locale,
                        LongStream.rangeClosed(
                                        field.range().getMinimum(), field.range().getMaximum())
                                .mapToObj(n -> LocalDateTime.of(2001, 1, 1, 0, 0).with(field, n))
                                .map(format::format)
                                .toArray());
            }
        }
        List<FormatStyle> styles = Arrays.asList(Arrays.copyOf(FormatStyle.values(), 5));
        for (FormatStyle date : styles) {
            for (FormatStyle time : styles) {
                if (date != null || time != null) {
                    row(
                            date + " " + time + " " + locale,
                            DateTimeFormatterBuilder.getLocalizedDateTimePattern(
                                    date, time, IsoChronology.INSTANCE, locale));
                }
            }
        }
    }

    private void zoneNames(String id) {
        TimeZone zone = TimeZone.getTimeZone(id);
        row(
                id,
                zone.getDisplayName(false, TimeZone.LONG, Locale.US),
                zone.getDisplayName(false, TimeZone.SHORT, Locale.US),
                zone.getDisplayName(true, TimeZone.LONG, Locale.US),
                zone.getDisplayName(true, TimeZone.SHORT, Locale.US),
                DateTimeFormatter.ofPattern("vvvv\tv", Locale.US)
                        .format(Instant.EPOCH.atZone(ZoneId.of(id))));
    }

    private void zones() {
        Path file = Path.of(System.getProperty("java.home"), "lib", "tzdb.dat");
        try {
            rows.append(Files.readString(file, StandardCharsets.ISO_8859_1));
        } catch (IOException error) {
            throw new IllegalStateException(
                    "cannot read the time zones in " + file + ". " + Problems.aboutJdk(), error);
        }
    }
}
