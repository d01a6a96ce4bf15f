package millrace.compiler;

import org.teavm.asm.ClassReader;
import org.teavm.asm.Opcodes;
import org.teavm.asm.tree.ClassNode;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderSource;
import org.teavm.model.MethodHolder;
import org.teavm.model.ReferenceCache;
import org.teavm.parsing.Parser;

import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Takes as much of the class library as possible from the JDK that runs the compiler, since TeaVM's
 * imitation gives other results. TeaVM keeps the classes that are tied to its runtime.
 */
final class JdkClasses implements ClassHolderSource {
    /** Classes, with their nested ones, that come from the JDK. */
    private static final Pattern TAKEN =
            classes(
                    "java.(math|text|time|util.(function|random|regex|stream))..*",
                    "java.util.(?!(Date|Locale|\\w*ResourceBundle|ServiceLoader"
                            + "|Timer\\w*)\\b)\\w+",
                    "java.util.Locale\\$Category",
                    "java.util.concurrent.atomic.(Atomic\\w+Array|\\w+(Adder|Accumulator)|Striped64)",
                    "java.util.concurrent.locks.(Abstract\\w+Synchronizer|Condition"
                            + "|(Reentrant)?(ReadWrite)?Lock)",
                    "java.lang.(CharSequence|CharacterData\\w*|Iterable|NumberFormatException)",
                    "java.lang.(FdLibm|(Byte|Long|Short)\\$\\w+Cache)",
                    "java.io.(InvalidObjectException|ObjectInput|ObjectOutput|StreamCorruptedException)",
                    "java.net.(SocketTimeoutException|URI(SyntaxException)?)",
                    "java.util.concurrent.(Concurrent\\w+|CopyOnWriteArray\\w+|\\w*Blocking\\w+|Delay\\w+"
                        + "|CountDownLatch|Helpers|Semaphore|TimeUnit|TimeoutException)",
                    "jdk.internal.(icu|math)..*",
                    "jdk.internal.util.(ArraysSupport|DateTimeHelper|DecimalDigits|HexDigits"
                            + "|Preconditions|random..*)");

    /**
     * Classes that are left empty. A project that uses one fails to build, and the JDK's code
     * throws where it would. They need threads, files or large tables.
     */
    private static final Pattern EMPTY =
            classes(
                    "(sun|jdk.internal(?!.(icu|math|util)\\b))..*",
                    "jdk.internal.icu.text.(FilteredNormalizer2|UnicodeSet)",
                    "jdk.internal.util.Exceptions",
                    "java.lang.invoke.VarHandle",
                    "java.util.concurrent.locks.LockSupport",
                    "java.io.Object(InputStream|OutputStream|StreamField)",
                    "java.lang.Character(Name|\\$UnicodeScript|\\$UnicodeBlock)",
                    "java.text.(BreakIterator|Collator|CompactNumberFormat|spi..*)",
                    "java.text.((Simple)?DateFormat|DateFormatSymbols)",
                    "java.time.chrono.(Hijrah|Japanese)\\w+",
                    "java.util.((Gregorian)?Calendar|(Simple)?TimeZone)",
                    "java.util.(ArrayPrefixHelpers|ArraysParallelSortHelpers)",
                    "java.util.DualPivotQuicksort\\$(Sorter|Merger|RunMerger)",
                    "java.util.concurrent.(CountedCompleter|ForkJoin\\w+|Recursive\\w+)",
                    "java.util.stream.[\\w$]*Task",
                    "java.math.BigInteger\\$RecursiveOp",
                    "(java|jdk.internal).util.regex.(EmojiData|Grapheme)");

    /** TeaVM's classes that get the JDK's methods which they lack. */
    private static final Pattern MIXED =
            Pattern.compile(
                    "java.lang.(Byte|Character|Double|Float|Integer|Long|(Strict)?Math|Short|String)");

    /** Methods of these that TeaVM has, but that come from the JDK all the same. */
    private static final Pattern TAKEN_METHODS =
            Pattern.compile(
                    String.join(
                            "|",
                            "(Byte|Short|Integer|Long).(parse|decode|\\w+Unsigned\\().*",
                            "(Byte|Short|Long).valueOf\\([BSJ]\\).*",
                            "StrictMath.(a?(sin|cos|tan)|exp|log|pow|cbrt|hypot).*",
                            "(Double|Float).(parse|toString\\([DF]|toHexString).*",
                            "Character.(?!<|valueOf|toString|hashCode|equals|compare|charValue).*",
                            "Math.(\\w+Exact|floor(Div|Mod)|round|next|ulp|scalb|getExponent|to).*",
                            "String.(split|stripIndent|translateEscapes)\\(.*"));

    /**
     * Methods that would give wrong results. Without them a class inherits the JDK's, or the build
     * fails.
     */
    private static final Pattern REMOVED_METHODS =
            Pattern.compile(
                    String.join(
                            "|",
                            "java.lang.String.(chars|codePoints).*",
                            "java.text.DecimalFormatSymbols.getCurrency\\(.*",
                            "java.time.zone.ZoneRulesProvider.(<clinit>|register|getVersions).*",
                            "java.util.(Currency|Locale).(getDisplay|getSymbol|getAvailableLocales).*",
                            "java.util.Currency.(<clinit>|\\w+Currencies).*",
                            // It only finds the places of fields for Unsafe.
                            "java.util.concurrent.ConcurrentHashMap(\\$TreeBin)?.<clinit>.*",
                            "java.util.concurrent.atomic.Striped64.<clinit>.*",
                            "java.util.ResourceBundle.<clinit>.*",
                            // It would draw the same numbers in every subtask.
                            "java.util.SplittableRandom.<init>\\(\\)V"));

    private final ClassHolderSource ofTeaVm;
    private final Parser parser;

    JdkClasses(ClassHolderSource ofTeaVm, ReferenceCache references) {
        this.ofTeaVm = ofTeaVm;
        parser = new Parser(references);
    }

    private static Pattern classes(String... names) {
        return Pattern.compile("(" + String.join("|", names) + ")(\\$.*)?");
    }

    static boolean isEmpty(String name) {
        return EMPTY.matcher(name).matches();
    }

    @Override
    public ClassHolder get(String name) {
        ClassHolder type =
                isEmpty(name)
                        ? empty(name)
                        : TAKEN.matcher(name).matches() ? taken(name) : ofTeaVm.get(name);
        if (type == null) {
            return null;
        }
        if (name.startsWith("java.") && !isEmpty(name)) {
            markSerializable(type);
        }
        if (MIXED.matcher(name).matches()) {
            mix(type, taken(name));
        }
        for (MethodHolder method : List.copyOf(type.getMethods())) {
            if (REMOVED_METHODS.matcher(name + "." + method.getDescriptor()).matches()) {
                type.removeMethod(method);
            }
        }
        return type;
    }

    private ClassHolder taken(String name) {
        ClassNode type = read(name);
        if (type == null) {
            return null;
        }
        new Handles(type, JdkClasses::read).replace();
        type.methods.forEach(JdkCalls::adapt);
        return parser.parseClass(type);
    }

    private ClassHolder empty(String name) {
        ClassNode original = read(name);
        if (original == null) {
            return null;
        }
        ClassNode type = new ClassNode();
        type.name = original.name;
        type.access = original.access & ~Opcodes.ACC_ENUM;
        type.superName = "java/lang/Object";
        return parser.parseClass(type);
    }

    /** Java infers this interface for mixed values, and casts to it. TeaVM often leaves it out. */
    private static void markSerializable(ClassHolder type) {
        ClassNode ofJdk = read(type.getName());
        if (ofJdk != null && ofJdk.interfaces.contains("java/io/Serializable")) {
            type.getInterfaces().add("java.io.Serializable");
        }
    }

    private static void mix(ClassHolder type, ClassHolder ofJdk) {
        String prefix = type.getName().substring("java.lang.".length()) + ".";
        for (MethodHolder method : List.copyOf(ofJdk.getMethods())) {
            MethodHolder own = type.getMethod(method.getDescriptor());
            boolean isWanted =
                    own == null
                            ? !method.getName().startsWith("<")
                            : TAKEN_METHODS.matcher(prefix + method.getDescriptor()).matches();
            if (isWanted && method.getProgram() != null) {
                if (own != null) {
                    type.removeMethod(own);
                }
                ofJdk.removeMethod(method);
                type.addMethod(method);
            }
        }
    }

    static ClassNode read(String name) {
        try (InputStream file =
                Object.class.getModule().getResourceAsStream(name.replace('.', '/') + ".class")) {
            if (file == null) {
                return null;
            }
            ClassNode type = new ClassNode();
            new ClassReader(file).accept(type, 0);
            return type;
        } catch (IOException | IllegalArgumentException error) {
            throw new IllegalStateException(
                    "cannot read the JDK's class " + name + ". " + Problems.aboutJdk(), error);
        }
    }
}
