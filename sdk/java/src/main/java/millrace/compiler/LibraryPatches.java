package millrace.compiler;

import millrace.wasm.Builders;
import millrace.wasm.Charsets;
import millrace.wasm.Internals;
import millrace.wasm.Randomness;
import millrace.wasm.Strings;
import millrace.wasm.UnicodeBlocks;

import org.teavm.model.AccessLevel;
import org.teavm.model.ClassHierarchy;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.ElementModifier;
import org.teavm.model.FieldReference;
import org.teavm.model.Instruction;
import org.teavm.model.MethodDescriptor;
import org.teavm.model.MethodHolder;
import org.teavm.model.MethodReference;
import org.teavm.model.Program;
import org.teavm.model.ValueType;
import org.teavm.model.Variable;
import org.teavm.model.emit.ProgramEmitter;
import org.teavm.model.emit.ValueEmitter;
import org.teavm.model.instructions.ConstructInstruction;
import org.teavm.model.instructions.DoubleConstantInstruction;
import org.teavm.model.instructions.ExitInstruction;
import org.teavm.model.instructions.GetFieldInstruction;
import org.teavm.model.instructions.InvokeInstruction;
import org.teavm.model.instructions.PutFieldInstruction;

import java.io.DataInput;
import java.io.Serializable;
import java.io.Writer;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharsetEncoder;
import java.nio.charset.CoderResult;
import java.util.Currency;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;

/** Adapts TeaVM's class library and the SDK to a host without JavaScript. */
final class LibraryPatches implements ClassHolderTransformer {
    /**
     * The native methods of these classes have JavaScript, but TeaVM turns them into instructions.
     */
    private static final List<String> BUILT_IN = List.of("java.lang.Float", "java.lang.Double");

    private static final String NO_UTF_16 =
            "WebAssembly has no charset for UTF-16: use UTF-8, or ByteBuffer.getChar";

    private static final String NO_FILES =
            "WebAssembly has no files: put them into src/main/resources, and read them with"
                    + " getResourceAsStream";

    private static final Pattern DURATION = Pattern.compile("java/time/Duration");
    private static final Pattern CALENDAR = Pattern.compile("java/time/(?!Duration)");

    private final Project project;

    LibraryPatches(Project project) {
        this.project = project;
    }

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        ClassHierarchy hierarchy = context.getHierarchy();
        for (MethodHolder method : type.getMethods()) {
            if (method.hasModifier(ElementModifier.NATIVE)
                    && !BUILT_IN.contains(type.getName())
                    && (type.getName().startsWith("org.teavm.jso.")
                            || method.getAnnotations().get("org.teavm.jso.JSBody") != null)) {
                refuse(
                        Bodies.rewrite(method, hierarchy),
                        needsJavaScript(type.getName() + "." + method.getName()));
            }
        }
        switch (type.getName()) {
            case "millrace.wasm.Exports" -> {
                ProgramEmitter code = Bodies.rewrite(type, "runMain", hierarchy);
                code.invoke(project.mainClass, "main", code.var(1, String[].class)).exit();
            }
            case "millrace.values.Scalar" -> {
                if (!project.uses(DURATION)) {
                    Bodies.rewrite(type, "addDuration", hierarchy).exit();
                }
                if (!project.uses(CALENDAR)) {
                    Bodies.rewrite(type, "addCalendar", hierarchy).exit();
                }
            }
            case "org.teavm.classlib.java.net.impl.TXHRStreamHandler",
                    "java.net.impl.XHRStreamHandler" -> {
                ProgramEmitter code = Bodies.rewrite(type, "openConnection", hierarchy);
                code.construct("millrace.wasm.HttpConnection", code.var(1, java.net.URL.class))
                        .returnValue();
            }
            case "millrace.wasm.Currencies" -> {
                ProgramEmitter code = Bodies.rewrite(type, "create", hierarchy);
                code.construct(
                                Currency.class,
                                code.var(1, String.class),
                                code.var(2, int.class),
                                code.var(3, int.class))
                        .returnValue();
            }
            case "java.util.regex.CharPredicates" ->
                    matchBlock(Bodies.rewrite(type, "forUnicodeBlock", hierarchy));
            case "java.io.OutputStreamWriter" ->
                    type.getMethods().forEach(LibraryPatches::joinPairs);
            case "java.util.Locale" -> type.getMethods().forEach(LibraryPatches::normaliseCodes);
            case "millrace.wasm.Zones" -> {
                ProgramEmitter code = Bodies.rewrite(type, "decode", hierarchy);
                code.invoke(
                                "java.time.zone.Ser",
                                "read",
                                ValueType.parse(Serializable.class),
                                code.var(1, DataInput.class))
                        .returnValue();
            }
            case "java.nio.charset.impl.UTF16Charset" -> {
                // TeaVM loses surrogates where its buffer ends.
                refuse(Bodies.rewrite(type, "newDecoder", hierarchy), NO_UTF_16);
                refuse(Bodies.rewrite(type, "newEncoder", hierarchy), NO_UTF_16);
            }
            case "java.lang.AbstractStringBuilder" -> {
                checkPlace(
                        type.getMethod(
                                new MethodDescriptor(
                                        "insertSpace", int.class, int.class, void.class)));
                narrow(type, StringIndexOutOfBoundsException.class);
            }
            case "java.lang.String" -> narrow(type, StringIndexOutOfBoundsException.class);
            case "java.lang.StringBuilder", "java.lang.StringBuffer" ->
                    makeComparable(type, hierarchy);
            case "java.lang.System" -> narrow(type, ArrayIndexOutOfBoundsException.class);
            case "org.teavm.runtime.fs.memory.InMemoryVirtualFileSystem" ->
                    // It would find no file, and forget what is written.
                    refuse(Bodies.rewrite(type, "getFile", hierarchy), NO_FILES);
            case "java.util.Random" ->
                    track(type.getMethod(new MethodDescriptor("<init>", void.class)));
            case "org.apache.commons.math3.util.FastMath" ->
                    foldLogarithm(type.getMethod(new MethodDescriptor("<clinit>", void.class)));
            default -> {}
        }
    }

    static String needsJavaScript(String name) {
        return "TeaVM's class library needs JavaScript for this ("
                + name
                + "): see the limits in the README of the SDK";
    }

    private static void refuse(ProgramEmitter code, String message) {
        code.construct(UnsupportedOperationException.class, code.constant(message)).raise();
    }

    private static void matchBlock(ProgramEmitter code) {
        ValueType predicate = ValueType.object("java.util.regex.Pattern$CharPredicate");
        ValueEmitter range =
                code.invoke(UnicodeBlocks.class, "range", int[].class, code.var(1, String.class));
        code.when(range.isNull()).thenDo(() -> code.constantNull(predicate).returnValue());

        ValueEmitter first = range.getElement(0);
        ValueEmitter last = range.getElement(1);
        code.invoke(Pattern.class.getName(), "Range", predicate, first, last).returnValue();
    }

    private static void checkPlace(MethodHolder insertion) {
        Program program = insertion.getProgram();
        GetFieldInstruction length = new GetFieldInstruction();
        length.setInstance(program.variableAt(0));
        length.setField(new FieldReference(insertion.getOwnerName(), "length"));
        length.setFieldType(ValueType.INTEGER);
        length.setReceiver(program.createVariable());
        MethodReference check =
                new MethodReference(Builders.class, "checkPlace", int.class, int.class, void.class);
        program.basicBlockAt(0)
                .addFirstAll(
                        List.of(
                                length,
                                Bodies.call(
                                        check, null, program.variableAt(1), length.getReceiver())));
    }

    /** TeaVM throws the superclass of the JVM's exception, which a catch would miss. */
    private static void narrow(ClassHolder type, Class<?> exception) {
        String general = IndexOutOfBoundsException.class.getName();
        String special = exception.getName();
        for (Instruction instruction :
                type.getMethods().stream()
                        .flatMap(method -> Bodies.instructions(method).stream())
                        .toList()) {
            if (instruction instanceof ConstructInstruction made
                    && made.getType().equals(general)) {
                made.setType(special);
            } else if (instruction instanceof InvokeInstruction call) {
                MethodReference called = call.getMethod();
                if (called.getClassName().equals(general)) {
                    call.setMethod(new MethodReference(special, called.getDescriptor()));
                } else if (called.getName().equals("checkFromIndexSize")) {
                    call.setMethod(
                            new MethodReference(Strings.class.getName(), called.getDescriptor()));
                }
            }
        }
    }

    private static void makeComparable(ClassHolder builder, ClassHierarchy hierarchy) {
        MethodHolder compare =
                new MethodHolder("compareTo", ValueType.parse(Object.class), ValueType.INTEGER);
        compare.setLevel(AccessLevel.PUBLIC);
        builder.addMethod(compare);
        builder.getInterfaces().add(Comparable.class.getName());
        ProgramEmitter code = Bodies.rewrite(compare, hierarchy);
        code.invoke(
                        Builders.class,
                        "compare",
                        int.class,
                        code.var(0, Object.class),
                        code.var(1, Object.class))
                .returnValue();
    }

    private static void joinPairs(MethodHolder ofWriter) {
        MethodReference encode =
                new MethodReference(
                        Charsets.class,
                        "encode",
                        Writer.class,
                        CharsetEncoder.class,
                        CharBuffer.class,
                        ByteBuffer.class,
                        CoderResult.class);
        Program program = ofWriter.getProgram();
        for (Instruction instruction : Bodies.instructions(ofWriter)) {
            if (instruction instanceof InvokeInstruction call
                    && call.getMethod().getName().equals("encode")) {
                call.replace(
                        Bodies.call(
                                encode,
                                call.getReceiver(),
                                program.variableAt(0),
                                call.getInstance(),
                                call.getArguments().get(0),
                                call.getArguments().get(1)));
            }
        }
        if (ofWriter.getName().equals("close")) {
            MethodReference finish =
                    new MethodReference(Charsets.class, "finish", Writer.class, void.class);
            program.basicBlockAt(0).addFirst(Bodies.call(finish, null, program.variableAt(0)));
        }
    }

    /** TeaVM's Locale keeps the case of its arguments. */
    private static void normaliseCodes(MethodHolder ofLocale) {
        for (Instruction instruction : Bodies.instructions(ofLocale)) {
            if (instruction instanceof PutFieldInstruction put
                    && put.getField().getFieldName().matches("(language|country)Code")) {
                MethodReference normalise =
                        new MethodReference(
                                Internals.class,
                                put.getField().getFieldName(),
                                String.class,
                                String.class);
                Variable code = ofLocale.getProgram().createVariable();
                put.insertPrevious(Bodies.call(normalise, code, put.getValue()));
                put.setValue(code);
            }
        }
    }

    private static void track(MethodHolder constructor) {
        MethodReference track =
                new MethodReference(Randomness.class, "track", Random.class, void.class);
        for (Instruction instruction : Bodies.instructions(constructor)) {
            if (instruction instanceof ExitInstruction) {
                instruction.insertPrevious(
                        Bodies.call(track, null, constructor.getProgram().variableAt(0)));
            }
        }
    }

    /**
     * FastMath's initialiser takes one logarithm from the class library, which now takes it from
     * FastMath.
     */
    private static void foldLogarithm(MethodHolder initialiser) {
        for (Instruction instruction : Bodies.instructions(initialiser)) {
            if (instruction instanceof InvokeInstruction call
                    && call.getMethod().getName().equals("log")) {
                DoubleConstantInstruction constant = new DoubleConstantInstruction();
                constant.setConstant(StrictMath.log(Double.MAX_VALUE));
                constant.setReceiver(call.getReceiver());
                call.replace(constant);
            }
        }
    }
}
