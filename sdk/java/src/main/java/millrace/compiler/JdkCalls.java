package millrace.compiler;

import millrace.wasm.Builders;
import millrace.wasm.DateLocales;
import millrace.wasm.Internals;
import millrace.wasm.Locks;
import millrace.wasm.NumberLocales;
import millrace.wasm.OneThread;
import millrace.wasm.Randomness;
import millrace.wasm.StandsIn;
import millrace.wasm.Strings;
import millrace.wasm.Uris;
import millrace.wasm.Utf8;
import millrace.wasm.ZoneNames;

import org.teavm.asm.Opcodes;
import org.teavm.asm.Type;
import org.teavm.asm.tree.AbstractInsnNode;
import org.teavm.asm.tree.FieldInsnNode;
import org.teavm.asm.tree.InsnList;
import org.teavm.asm.tree.InsnNode;
import org.teavm.asm.tree.LdcInsnNode;
import org.teavm.asm.tree.MethodInsnNode;
import org.teavm.asm.tree.MethodNode;
import org.teavm.asm.tree.TypeInsnNode;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Frees the JDK's code from the JVM: it calls a stand-in instead, or throws. */
final class JdkCalls {
    private static final Map<String, List<Method>> STAND_INS =
            Stream.of(
                            Builders.class,
                            DateLocales.class,
                            Internals.class,
                            Locks.class,
                            NumberLocales.class,
                            OneThread.class,
                            Randomness.class,
                            Strings.class,
                            Uris.class,
                            Utf8.class,
                            ZoneNames.class)
                    .flatMap(type -> Arrays.stream(type.getMethods()))
                    .filter(method -> method.isAnnotationPresent(StandsIn.class))
                    .collect(
                            Collectors.groupingBy(
                                    method ->
                                            method.getAnnotation(StandsIn.class).value()
                                                    + "."
                                                    + method.getName()));

    /** Static fields that stay null or false. They serve serialisation, debugging and threads. */
    private static final Set<String> UNSET =
            Set.of("serialPersistentFields", "userRequested", "ENABLED", "$assertionsDisabled");

    /** The fields that ConcurrentHashMap sets with Unsafe, by the constants for their places. */
    private static final Map<String, String> SWAPPED =
            Map.of(
                    "SIZECTL",
                    "sizeCtl",
                    "TRANSFERINDEX",
                    "transferIndex",
                    "BASECOUNT",
                    "baseCount");

    private static final Type OBJECT = Type.getType(Object.class);

    private JdkCalls() {}

    static void adapt(MethodNode method) {
        InsnList code = method.instructions;
        for (AbstractInsnNode instruction : code.toArray()) {
            if (instruction instanceof FieldInsnNode field
                    && field.getOpcode() == Opcodes.PUTSTATIC
                    && UNSET.contains(field.name)) {
                removeStatement(code, field);
            } else if (instruction instanceof FieldInsnNode field
                    && field.getOpcode() == Opcodes.GETSTATIC
                    && SWAPPED.containsKey(field.name)) {
                assignInsteadOfSwap(code, field);
            }
        }
        for (AbstractInsnNode instruction : code.toArray()) {
            if (instruction instanceof MethodInsnNode call) {
                adaptCall(code, call);
            } else if (instruction instanceof FieldInsnNode field) {
                adaptField(code, field);
            } else if (instruction instanceof TypeInsnNode type
                    && type.getOpcode() == Opcodes.NEW) {
                throwIfEmpty(code, type, type.desc, "");
            }
        }
        method.maxStack += 3;
    }

    /** Removes a field's initialiser, which begins where that of the field before it ends. */
    private static void removeStatement(InsnList code, AbstractInsnNode end) {
        AbstractInsnNode at = end;
        do {
            AbstractInsnNode previous = at.getPrevious();
            if (at.getOpcode() >= 0) {
                code.remove(at);
            }
            at = previous;
        } while (at != null && at.getOpcode() != Opcodes.PUTSTATIC);
    }

    /** With one thread, the compare-and-set that follows a field's place always succeeds. */
    private static void assignInsteadOfSwap(InsnList code, FieldInsnNode place) {
        for (AbstractInsnNode at = place; at != null; at = at.getNext()) {
            if (at instanceof MethodInsnNode call && call.name.startsWith("compareAndSet")) {
                String type = call.name.endsWith("Long") ? "J" : "I";
                InsnList assign = new InsnList();
                assign.add(
                        new MethodInsnNode(
                                Opcodes.INVOKESTATIC,
                                Type.getInternalName(OneThread.class),
                                "newValue",
                                "(J" + type + type + ")" + type));
                assign.add(
                        new FieldInsnNode(
                                Opcodes.PUTFIELD, place.owner, SWAPPED.get(place.name), type));
                assign.add(new InsnNode(Opcodes.POP));
                assign.add(new InsnNode(Opcodes.ICONST_1));
                code.insert(call, assign);
                code.remove(call);
                return;
            }
        }
    }

    private static void adaptField(InsnList code, FieldInsnNode field) {
        if (field.name.equals("$assertionsDisabled")) {
            code.set(field, new InsnNode(Opcodes.ICONST_1));
        } else if (field.owner.equals("jdk/internal/misc/Unsafe")) {
            // The layout of arrays, which only Unsafe itself could use.
            code.set(
                    field,
                    new InsnNode(field.desc.equals("J") ? Opcodes.LCONST_0 : Opcodes.ICONST_0));
        } else if (field.name.startsWith("twoToTheDoubleScale")) {
            // Math has the JDK's scalb, but TeaVM's fields.
            code.set(field, new LdcInsnNode(field.name.endsWith("Up") ? 0x1p512 : 0x1p-512));
        } else if (field.owner.startsWith("sun/nio/cs/") && field.name.equals("INSTANCE")) {
            code.set(field, charset(field.owner.substring("sun/nio/cs/".length())));
        } else {
            throwIfEmpty(code, field, field.owner, "." + field.name);
        }
    }

    private static void adaptCall(InsnList code, MethodInsnNode call) {
        String name = call.owner.replace('/', '.') + "." + call.name;
        for (Method standIn : STAND_INS.getOrDefault(name, List.of())) {
            if (fits(standIn, call)) {
                Type result = Type.getReturnType(call.desc);
                if (standIn.getReturnType() == Object.class && !result.equals(OBJECT)) {
                    code.insert(
                            call, new TypeInsnNode(Opcodes.CHECKCAST, result.getInternalName()));
                }
                code.set(
                        call,
                        new MethodInsnNode(
                                Opcodes.INVOKESTATIC,
                                Type.getInternalName(standIn.getDeclaringClass()),
                                call.name,
                                Type.getMethodDescriptor(standIn)));
                return;
            }
        }
        if (name.equals("java.lang.String.<init>") && call.desc.equals("([BIII)V")) {
            // TeaVM lacks this constructor. Its second argument is always zero, which means
            // Latin-1.
            code.insertBefore(call, new InsnNode(Opcodes.DUP2_X1));
            code.insertBefore(call, new InsnNode(Opcodes.POP2));
            code.insertBefore(call, new InsnNode(Opcodes.POP));
            code.insertBefore(call, charset("ISO_8859_1"));
            call.desc = "([BIILjava/nio/charset/Charset;)V";
        } else if (call.owner.startsWith("java/util/stream/")
                && call.name.contains("valuateParallel")) {
            // No stream is parallel, so this only keeps the code out of the component.
            throwBefore(code, call, name);
        } else if (call.owner.equals("java/text/Normalizer")) {
            // Rare uses in Pattern and URI would bring its tables into most components.
            throwBefore(code, call, name);
        } else {
            throwIfEmpty(code, call, call.owner, "." + call.name);
        }
    }

    private static FieldInsnNode charset(String name) {
        return new FieldInsnNode(
                Opcodes.GETSTATIC,
                "java/nio/charset/StandardCharsets",
                name,
                "Ljava/nio/charset/Charset;");
    }

    private static boolean fits(Method standIn, MethodInsnNode call) {
        Type[] given = Type.getArgumentTypes(call.desc);
        Type[] taken = Type.getArgumentTypes(standIn);
        int receivers = call.getOpcode() == Opcodes.INVOKESTATIC ? 0 : 1;
        boolean fits = taken.length == receivers + given.length;
        for (int i = 0; fits && i < given.length; i++) {
            Type parameter = taken[receivers + i];
            fits =
                    parameter.equals(given[i])
                            || (parameter.equals(OBJECT) && given[i].getSort() >= Type.ARRAY);
        }
        return fits;
    }

    private static void throwIfEmpty(
            InsnList code, AbstractInsnNode use, String owner, String member) {
        String name = owner.replace('/', '.');
        if (JdkClasses.isEmpty(name)) {
            throwBefore(code, use, name + member);
        }
    }

    private static void throwBefore(InsnList code, AbstractInsnNode use, String name) {
        String error = Type.getInternalName(UnsupportedOperationException.class);
        InsnList raise = new InsnList();
        raise.add(new TypeInsnNode(Opcodes.NEW, error));
        raise.add(new InsnNode(Opcodes.DUP));
        raise.add(
                new LdcInsnNode(
                        "this needs "
                                + name
                                + ", which WebAssembly lacks: see the limits in the README of the"
                                + " SDK"));
        raise.add(
                new MethodInsnNode(
                        Opcodes.INVOKESPECIAL, error, "<init>", "(Ljava/lang/String;)V"));
        raise.add(new InsnNode(Opcodes.ATHROW));
        code.insertBefore(use, raise);
    }
}
