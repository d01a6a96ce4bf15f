package millrace.api;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * The arguments of a job. If an application uses this class, arguments that {@code main} does not
 * read are refused.
 */
public final class ParameterTool {
    private final Map<String, List<String>> values = new HashMap<>();
    private final Set<String> read;

    private ParameterTool(Set<String> read) {
        this.read = read;
    }

    /** Takes {@code --name value}, {@code --name=value} and {@code --name}. */
    public static ParameterTool fromArgs(String[] args) {
        Plan plan = Plan.CURRENT.get();
        if (plan != null && plan.argumentsRead == null) {
            plan.argumentsRead = new TreeSet<>();
        }
        ParameterTool tool = new ParameterTool(plan == null ? new TreeSet<>() : plan.argumentsRead);
        for (int i = 0; i < args.length; i++) {
            if (!args[i].startsWith("--")) {
                throw new IllegalArgumentException("expected --NAME, but got " + args[i]);
            }
            int equals = args[i].indexOf('=');
            List<String> known =
                    tool.values.computeIfAbsent(
                            args[i].substring(2, equals < 0 ? args[i].length() : equals),
                            name -> new ArrayList<>());
            if (equals >= 0) {
                known.add(args[i].substring(equals + 1));
            } else if (i + 1 < args.length && !args[i + 1].startsWith("--")) {
                known.add(args[++i]);
            }
        }
        return tool;
    }

    public boolean has(String name) {
        read.add(name);
        return values.containsKey(name);
    }

    /** Returns the values of an argument that has to be given once or more. */
    public String[] getAllRequired(String name) {
        if (!has(name) || values.get(name).isEmpty()) {
            throw new IllegalArgumentException("the job needs --" + name + " with a value");
        }
        return values.get(name).toArray(new String[0]);
    }

    public String getRequired(String name) {
        String[] all = getAllRequired(name);
        if (all.length > 1) {
            throw new IllegalArgumentException("--" + name + " may be given only once");
        }
        return all[0];
    }

    public String get(String name) {
        return get(name, null);
    }

    public String get(String name, String otherwise) {
        return has(name) ? getRequired(name) : otherwise;
    }

    public int getInt(String name, int otherwise) {
        return has(name) ? Integer.parseInt(getRequired(name)) : otherwise;
    }

    public long getLong(String name, long otherwise) {
        return has(name) ? Long.parseLong(getRequired(name)) : otherwise;
    }

    public double getDouble(String name, double otherwise) {
        return has(name) ? Double.parseDouble(getRequired(name)) : otherwise;
    }
}
