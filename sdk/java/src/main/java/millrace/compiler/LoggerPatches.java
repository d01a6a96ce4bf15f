package millrace.compiler;

import org.teavm.model.ClassHierarchy;
import org.teavm.model.ClassHolder;
import org.teavm.model.ClassHolderTransformer;
import org.teavm.model.ClassHolderTransformerContext;
import org.teavm.model.FieldHolder;
import org.teavm.model.emit.ProgramEmitter;

/** Keeps SLF4J from searching the class path for an implementation. */
final class LoggerPatches implements ClassHolderTransformer {
    @Override
    public void transformClass(ClassHolder type, ClassHolderTransformerContext context) {
        ClassHierarchy hierarchy = context.getHierarchy();
        switch (type.getName()) {
            case "org.slf4j.LoggerFactory" -> Bodies.rewrite(type, "<clinit>", hierarchy).exit();
            case "org.slf4j.MDC" -> provide(type, "MDCAdapter", "BasicMDCAdapter", hierarchy);
            case "org.slf4j.MarkerFactory" ->
                    provide(type, "IMarkerFactory", "BasicMarkerFactory", hierarchy);
            default -> {}
        }
    }

    /** The field's name differs between versions, but its type and its getter do not. */
    private static void provide(
            ClassHolder type, String service, String provider, ClassHierarchy hierarchy) {
        FieldHolder field =
                type.getFields().stream()
                        .filter(each -> each.getType().toString().endsWith("/" + service + ";"))
                        .findFirst()
                        .orElseThrow();
        if (type.getMethods().stream().noneMatch(each -> each.getName().equals("<clinit>"))) {
            ClassLoading.addInitialiser(type, hierarchy);
        }
        ProgramEmitter code = Bodies.rewrite(type, "<clinit>", hierarchy);
        code.setField(
                        field.getReference(),
                        code.construct("org.slf4j.helpers." + provider).cast(field.getType()))
                .exit();
        Bodies.rewrite(type, "get" + service, hierarchy)
                .getField(field.getReference(), field.getType())
                .returnValue();
    }
}
