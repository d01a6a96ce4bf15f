package millrace.compiler;

import org.teavm.model.BasicBlock;
import org.teavm.model.ClassHierarchy;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.ClassReader;
import org.teavm.model.ClassReaderSource;
import org.teavm.model.ElementModifier;
import org.teavm.model.Instruction;
import org.teavm.model.MethodDescriptor;
import org.teavm.model.MethodHolder;
import org.teavm.model.TryCatchBlock;
import org.teavm.model.ValueType;
import org.teavm.model.instructions.ClassConstantInstruction;
import org.teavm.model.instructions.InitClassInstruction;

import java.util.regex.Pattern;

/** Makes the classes of a project and of its libraries load as on the JVM. */
final class ClassLoading implements ClassHolderTransformer {
    private static final Pattern OF_PLATFORM =
            Pattern.compile("(java|jdk|sun|org\\.teavm|millrace)\\..*");
    private static final MethodDescriptor INITIALISER =
            new MethodDescriptor("<clinit>", void.class);

    /** Returns whether a class is the JDK's, TeaVM's or the SDK's. */
    static boolean isOfPlatform(String name) {
        return OF_PLATFORM.matcher(name).matches();
    }

    static void addInitialiser(ClassHolder type, ClassHierarchy hierarchy) {
        MethodHolder empty = new MethodHolder(INITIALISER);
        empty.getModifiers().add(ElementModifier.STATIC);
        type.addMethod(empty);
        Bodies.rewrite(empty, hierarchy).exit();
    }

    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        if (isOfPlatform(type.getName())) {
            return;
        }
        initialiseParentFirst(type, context.getHierarchy());
        for (MethodHolder method : type.getMethods()) {
            if (method.getProgram() != null) {
                for (BasicBlock block : method.getProgram().getBasicBlocks()) {
                    block.getTryCatchBlocks()
                            .forEach(
                                    clause ->
                                            requireCaught(
                                                    clause,
                                                    context.getHierarchy().getClassSource()));
                }
            }
        }
    }

    /** TeaVM initialises a superclass only when its own constructor or members are used. */
    private static void initialiseParentFirst(ClassHolder type, ClassHierarchy hierarchy) {
        String parent = initialised(type.getParent(), hierarchy.getClassSource());
        if (parent == null) {
            return;
        }
        if (type.getMethod(INITIALISER) == null) {
            addInitialiser(type, hierarchy);
        }
        InitClassInstruction first = new InitClassInstruction();
        first.setClassName(parent);
        type.getMethod(INITIALISER).getProgram().basicBlockAt(0).addFirst(first);
    }

    /** Returns this class or its nearest superclass that has a static initialiser, or null. */
    private static String initialised(String name, ClassReaderSource classes) {
        ClassReader type = name == null || isOfPlatform(name) ? null : classes.get(name);
        if (type == null) {
            return null;
        }
        return type.getMethod(INITIALISER) == null ? initialised(type.getParent(), classes) : name;
    }

    /**
     * TeaVM overlooks a missing class in a catch, and writes an invalid module. It does report a
     * constant of that class.
     */
    private static void requireCaught(TryCatchBlock clause, ClassReaderSource classes) {
        if (clause.getExceptionType() == null || classes.get(clause.getExceptionType()) != null) {
            return;
        }
        BasicBlock handler = clause.getHandler();
        ClassConstantInstruction use = new ClassConstantInstruction();
        use.setConstant(ValueType.object(clause.getExceptionType()));
        use.setReceiver(handler.getProgram().createVariable());
        // The handler's first instructions may have no line, but the code that it protects has.
        for (BasicBlock block : new BasicBlock[] {handler, clause.getProtectedBlock()}) {
            for (Instruction instruction : block) {
                if (use.getLocation() == null) {
                    use.setLocation(instruction.getLocation());
                }
            }
        }
        handler.addFirst(use);
    }
}
