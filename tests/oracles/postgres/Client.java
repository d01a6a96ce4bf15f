import java.net.URI;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.Arrays;

/** Reads the catalog and rows with pgjdbc, and looks each row up again by its values. */
class Client {
    static void print(ResultSet rows) throws SQLException {
        var columns = rows.getMetaData();
        while (rows.next()) {
            for (int at = 1; at <= columns.getColumnCount(); at++) {
                Object value = rows.getObject(at);
                System.out.printf("%s=%s ", columns.getColumnLabel(at), value instanceof byte[] bytes ? Arrays.toString(bytes) : value);
            }
            System.out.println();
        }
    }

    public static void main(String[] arguments) throws SQLException {
        var url = URI.create(arguments[0]);
        String[] login = (url.getUserInfo() + ":").split(":", -1);
        String address = "jdbc:postgresql://" + url.getHost() + ":" + url.getPort() + url.getPath();
        try (var connection = DriverManager.getConnection(address, login[0], login[1])) {
            connection.setAutoCommit(false);
            connection.setReadOnly(true);
            System.out.println(connection.isValid(0) + connection.getSchema() + connection.getCatalog() + connection.getTransactionIsolation());
            var catalog = connection.getMetaData();
            System.out.println(catalog.getCatalogs().next() && catalog.getSQLKeywords().contains("ilike"));
            print(catalog.getSchemas());
            print(catalog.getTables(null, "public", "%", new String[] {"TABLE"}));
            print(catalog.getColumns(null, "public", "items", "%"));
            print(catalog.getPrimaryKeys(null, "public", "items"));
            print(catalog.getImportedKeys(null, "public", "items"));
            var all = connection.createStatement();
            all.setFetchSize(5);
            var one = connection.prepareStatement("SELECT *, d = ?, s = ?, dt = ?, tz = ? FROM orders WHERE id = ?");
            for (var rows = all.executeQuery("SELECT d, s, dt, tz, id FROM orders ORDER BY id LIMIT 20"); rows.next(); ) {
                for (int at = 1; at <= 5; at++) {
                    one.setObject(at, rows.getObject(at));
                }
                print(one.executeQuery());
            }
        }
    }
}
